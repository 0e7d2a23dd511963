package nfs

import (
	"context"
	"errors"
	"math"
	"net/netip"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/traffic/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
)

// The network lock manager, version 4 (RFC 1813, appendix II).
const (
	programNLM = 100021
	versionNLM = 4

	maxNetobj   = 1024
	maxHostName = 255
)

// The procedures. Those up to nlmGrantedCall also exist as a pair of one-way messages.
const (
	nlmTest        = 1
	nlmLock        = 2
	nlmCancel      = 3
	nlmUnlock      = 4
	nlmGrantedCall = 5
	nlmShare       = 20
	nlmUnshare     = 21
	nlmLockNoWait  = 22 // NM_LOCK, for clients without a status monitor
	nlmFreeAll     = 23

	nlmMessage = 5  // added to a procedure for its request message
	nlmResult  = 10 // and for its result message
)

// The statuses.
const (
	nlmGranted = iota
	nlmDenied
	nlmNoLocks
	nlmBlocked
	nlmGrace // the client tries again
	nlmDeadlock
	nlmReadOnly
	nlmStale
	nlmTooBig
	nlmFailed
)

func lockOps(meter *observe.Meter) map[uint32]*observe.Op {
	lock := meter.Op("nfs", "lock")
	return map[uint32]*observe.Op{
		nlmTest: meter.Op("nfs", "testlock"), nlmLock: lock, nlmLockNoWait: lock,
		nlmCancel: meter.Op("nfs", "cancellock"), nlmUnlock: meter.Op("nfs", "unlock"),
	}
}

// lockArgs are the arguments of TEST, LOCK, CANCEL and UNLOCK.
type lockArgs struct {
	cookie                    []byte
	block, exclusive, reclaim bool
	caller                    string
	handle                    []byte
	process, boot             uint32
	offset, length            uint64
	encoded                   []byte // the nlm4_lock, which a callback repeats
}

func (d *dec) lockArgs(proc uint32) (a lockArgs) {
	a.cookie = d.opaque(maxNetobj)
	if proc != nlmTest && proc != nlmUnlock {
		a.block = d.boolean() && proc != nlmLockNoWait
	}
	if proc != nlmUnlock {
		a.exclusive = d.boolean()
	}
	rest := d.p
	a.caller, a.handle = string(d.opaque(maxHostName)), d.opaque(maxNetobj)
	d.opaque(maxNetobj) // the owner's handle, which says no more than the caller and the process do
	a.process, a.offset, a.length = d.u32(), d.u64(), d.u64()
	a.encoded = rest[:len(rest)-len(d.p)]
	if proc == nlmLock || proc == nlmLockNoWait {
		a.reclaim, a.boot = d.boolean(), d.u32()
	}
	return a
}

// nlm answers the lock manager's protocol.
func (s *Server) nlm(ctx context.Context, r *request) uint32 {
	switch r.proc {
	case 0:
		return acceptSuccess
	case nlmTest, nlmLock, nlmCancel, nlmUnlock, nlmLockNoWait:
		return s.lockCall(ctx, r, r.proc)
	case nlmMessage + nlmTest, nlmMessage + nlmLock, nlmMessage + nlmCancel, nlmMessage + nlmUnlock:
		return s.lockMessage(ctx, r, r.proc-nlmMessage)
	case nlmShare, nlmUnshare:
		return share(r)
	case nlmFreeAll:
		name := r.in.opaque(maxNetobj)
		if r.in.bad {
			return acceptGarbageArgs
		}
		s.locks.Rebooted(r.from, string(name), 0)
		return acceptSuccess
	}
	return acceptProcUnavail
}

// lockCall carries out TEST, LOCK, CANCEL or UNLOCK, and appends the results.
func (s *Server) lockCall(ctx context.Context, r *request, proc uint32) uint32 {
	a := r.in.lockArgs(proc)
	if r.in.bad {
		return acceptGarbageArgs
	}
	if a.reclaim { // a client gives up a reclaim that is told to try again
		r.call.mayWait()
		ctx = r.conn.ctx
	}
	call := s.lockOps[proc].Begin()
	other, err := s.runLock(call.Context(ctx), r, proc, &a)
	status := lockStatus(err)
	if status == nlmGrace && r.portal != nil && failAfterPassed(r.portal) {
		status = nlmFailed
	}
	result := observe.Result{Ino: r.ino}
	if r.portal != nil {
		result.Portal = r.portal.Name()
	}
	switch status {
	case nlmGranted, nlmBlocked:
		result.Outcome = observe.OK
	case nlmNoLocks, nlmFailed:
		s.log.Warn("nfs: lock refused", "client", r.from, "err", err)
		result.Outcome, result.Err = observe.Failed, err
	default:
		result.Outcome = observe.Refused
	}
	call.End(result)
	r.out.opaque(a.cookie)
	r.out.u32(status)
	if proc == nlmTest && status == nlmDenied {
		r.out.lockHolder(other)
	}
	return acceptSuccess
}

// lockMessage is lockCall for a client that wants the results as a call to its own lock manager.
func (s *Server) lockMessage(ctx context.Context, r *request, proc uint32) uint32 {
	header := len(r.out.p)
	if state := s.lockCall(ctx, r, proc); state != acceptSuccess {
		return state
	}
	results := r.out.p[header:]
	r.out.p = r.out.p[:header]
	if r.portal == nil || !r.admitted(new(r.portal.Policy())) { // strangers cannot make the server open connections
		return acceptSuccess
	}
	message := rpcCall{program: programNLM, version: versionNLM, procedure: nlmResult + proc, args: results, oneWay: true}
	if _, err := s.callClient(r.conn.ctx, r.peer(""), message); err != nil {
		s.log.Warn("nfs: cannot send a client the result of a lock request", "client", r.from, "err", err)
	}
	return acceptSuccess
}

func (r *request) peer(name string) lockmgr.Peer {
	var local netip.Addr
	if r.conn != nil {
		local = addrOf(r.conn.net.LocalAddr())
	}
	return lockmgr.Peer{Addr: r.from, Name: name, Server: local}
}

// runLock checks a request and passes it to the lock manager. other is the lock that makes a TEST fail.
func (s *Server) runLock(ctx context.Context, r *request, proc uint32, a *lockArgs) (other fabric.Lock, err error) {
	o, err := s.resolve(r, a.handle)
	if err != nil {
		return other, err
	}
	req := lockmgr.Request{
		Peer: r.peer(a.caller), Boot: a.boot, Process: a.process, Portal: o.portal, Ino: o.ino,
		Exclusive: a.exclusive, Start: a.offset, End: fabric.LockEnd,
	}
	if a.length > 0 {
		if req.End = a.offset + a.length - 1; req.End < a.offset {
			return other, fabric.TooBig
		}
	}
	switch proc {
	case nlmUnlock:
		return other, s.locks.Unlock(ctx, req)
	case nlmCancel:
		return other, s.locks.Cancel(ctx, req)
	}
	if err := o.mayLock(ctx); err != nil {
		return other, err
	}
	err = o.underLockRules(a.exclusive && proc != nlmTest, func() (err error) {
		other, err = s.askManager(ctx, req, proc, a)
		return err
	})
	return other, err
}

// underLockRules calls ask, unless the rules for what cannot be written decide about a lock.
func (o *object) underLockRules(exclusive bool, ask func() error) error {
	switch {
	case (o.policy.ReadOnly || o.ino.Snapshot() != 0) && exclusive:
		return fabric.ReadOnly
	case o.ino.Snapshot() != 0: // nobody can write there, so shared locks need no record
		return nil
	}
	err := ask()
	if code := fabric.CodeOf(err); o.policy.ReadOnly && (code == fabric.ReadOnly || code == fabric.Unsupported) {
		return nil // the hub takes no locks from this spoke, which must not keep its clients from reading
	}
	return err
}

// askManager passes a TEST or LOCK to the lock manager.
func (s *Server) askManager(ctx context.Context, req lockmgr.Request, proc uint32, a *lockArgs) (other fabric.Lock, err error) {
	switch {
	case proc == nlmTest:
		other, free, err := s.locks.Test(ctx, req)
		if err == nil && !free {
			err = fabric.Locked
		}
		return other, err
	case a.reclaim:
		return other, s.locks.Reclaim(ctx, req)
	case a.block:
		return other, s.locks.Lock(ctx, req, s.grantCallback(req.Peer, a))
	}
	return other, s.locks.Lock(ctx, req, nil)
}

// mayLock returns Denied unless the caller could have opened the file. The client has checked how it is open.
func (o *object) mayLock(ctx context.Context) error {
	a, err := o.fs.Stat(ctx, o.ino)
	if err == nil && !o.who.Owns(&a) && o.who.May(&a, fabric.PermRead|fabric.PermWrite) == 0 {
		return fabric.Denied
	}
	return err
}

// grantCallback returns the call that tells a client that its blocked request is granted.
func (s *Server) grantCallback(p lockmgr.Peer, a *lockArgs) lockmgr.Grant {
	var args enc
	args.opaque(a.cookie)
	args.boolean(a.exclusive)
	granted := rpcCall{program: programNLM, version: versionNLM, procedure: nlmGrantedCall, args: append(args.p, a.encoded...)}
	return func(ctx context.Context) (bool, error) {
		results, err := s.callClient(ctx, p, granted)
		if err != nil {
			return false, err
		}
		results.opaque(maxNetobj)
		status := results.u32()
		if results.bad {
			return false, errBadReply
		}
		return status == nlmGranted, nil
	}
}

func lockStatus(err error) uint32 {
	switch {
	case errors.Is(err, lockmgr.ErrBlocked):
		return nlmBlocked
	case errors.Is(err, lockmgr.ErrGrace):
		return nlmGrace
	}
	switch fabric.CodeOf(err) {
	case fabric.OK:
		return nlmGranted
	case fabric.Locked:
		return nlmDenied
	case fabric.Canceled, fabric.Unavailable, fabric.Fenced, fabric.Unknown, fabric.Held:
		return nlmGrace
	case fabric.NoSpace, fabric.Unsupported:
		return nlmNoLocks
	case fabric.Loop:
		return nlmDeadlock
	case fabric.ReadOnly:
		return nlmReadOnly
	case fabric.Stale, fabric.BadHandle:
		return nlmStale
	case fabric.TooBig:
		return nlmTooBig
	}
	return nlmFailed
}

// lockHolder appends an nlm4_holder.
func (e *enc) lockHolder(l fabric.Lock) {
	e.boolean(l.Exclusive)
	e.u32(l.PID)
	e.opaque(nil)
	e.u64(l.Start)
	if l.End >= math.MaxInt64 {
		e.u64(0) // to the end of the file
	} else {
		e.u64(l.End - l.Start + 1)
	}
}

// share answers SHARE and UNSHARE, which Windows sends when it opens and closes a file. An open that denies others
// anything cannot be enforced, and is refused.
func share(r *request) uint32 {
	cookie := r.in.opaque(maxNetobj)
	for range 3 { // the caller, the file and the owner
		r.in.opaque(maxNetobj)
	}
	deny := r.in.u32()
	if r.in.bad {
		return acceptGarbageArgs
	}
	status := uint32(nlmGranted)
	if r.proc == nlmShare && deny != 0 {
		status = nlmNoLocks
	}
	r.out.opaque(cookie)
	r.out.p = appendWords(r.out.p, status, 0)
	return acceptSuccess
}
