package nfs

import (
	"context"
	"errors"
	"math"
	"net/netip"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/portmap"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// The network lock manager, version 4 (RFC 1813, appendix II).
const (
	versionNLM = 4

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

func decodeLockArgs(d *xdr.Decoder, proc uint32) (a lockArgs) {
	a.cookie = d.Opaque(xdr.MaxNetobj)
	if proc != nlmTest && proc != nlmUnlock {
		a.block = d.Bool() && proc != nlmLockNoWait
	}
	if proc != nlmUnlock {
		a.exclusive = d.Bool()
	}
	rest := d.Buf
	a.caller, a.handle = string(d.Opaque(maxHostName)), d.Opaque(xdr.MaxNetobj)
	d.Opaque(xdr.MaxNetobj) // the owner's handle, which says no more than the caller and the process do
	a.process, a.offset, a.length = d.Uint32(), d.Uint64(), d.Uint64()
	a.encoded = rest[:len(rest)-len(d.Buf)]
	if proc == nlmLock || proc == nlmLockNoWait {
		a.reclaim, a.boot = d.Bool(), d.Uint32()
	}
	return a
}

// nlm answers the lock manager's protocol.
func (s *Server) nlm(ctx context.Context, r *vfs.Request) uint32 {
	switch r.Proc {
	case 0:
		return rpc.AcceptSuccess
	case nlmTest, nlmLock, nlmCancel, nlmUnlock, nlmLockNoWait:
		return s.lockCall(ctx, r, r.Proc)
	case nlmMessage + nlmTest, nlmMessage + nlmLock, nlmMessage + nlmCancel, nlmMessage + nlmUnlock:
		return s.lockMessage(ctx, r, r.Proc-nlmMessage)
	case nlmShare, nlmUnshare:
		return share(r)
	case nlmFreeAll:
		name := r.In.Opaque(xdr.MaxNetobj)
		if r.In.Bad {
			return rpc.AcceptGarbageArgs
		}
		s.locks.Rebooted(r.From, string(name), 0)
		return rpc.AcceptSuccess
	}
	return rpc.AcceptProcUnavail
}

// lockCall carries out TEST, LOCK, CANCEL or UNLOCK, and appends the results.
func (s *Server) lockCall(ctx context.Context, r *vfs.Request, proc uint32) uint32 {
	a := decodeLockArgs(&r.In, proc)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	if a.reclaim { // a client gives up a reclaim that is told to try again
		r.Call.MayWait()
		ctx = r.Conn.Ctx
	}
	call := s.lockOps[proc].Begin()
	other, err := s.runLock(call.Context(ctx), r, proc, &a)
	status := lockStatus(err)
	if status == nlmGrace && r.Portal != nil && vfs.FailAfterPassed(r.Portal) {
		status = nlmFailed
	}
	result := observe.Result{Ino: r.Ino}
	if r.Portal != nil {
		result.Portal = r.Portal.Name()
	}
	switch status {
	case nlmGranted, nlmBlocked:
		result.Outcome = observe.OK
	case nlmNoLocks, nlmFailed:
		s.log.Warn("nfs: lock refused", "client", r.From, "err", err)
		result.Outcome, result.Err = observe.Failed, err
	default:
		result.Outcome = observe.Refused
	}
	call.End(result)
	r.Out.Opaque(a.cookie)
	r.Out.Uint32(status)
	if proc == nlmTest && status == nlmDenied {
		encodeLockHolder(&r.Out, other)
	}
	return rpc.AcceptSuccess
}

// lockMessage is lockCall for a client that wants the results as a call to its own lock manager.
func (s *Server) lockMessage(ctx context.Context, r *vfs.Request, proc uint32) uint32 {
	header := len(r.Out.Buf)
	if state := s.lockCall(ctx, r, proc); state != rpc.AcceptSuccess {
		return state
	}
	results := r.Out.Buf[header:]
	r.Out.Buf = r.Out.Buf[:header]
	if r.Portal == nil || !r.Admitted(new(r.Portal.Policy())) { // strangers cannot make the server open connections
		return rpc.AcceptSuccess
	}
	message := rpc.OutgoingCall{Program: rpc.ProgramNLM, Version: versionNLM, Procedure: nlmResult + proc, Args: results, OneWay: true}
	if _, err := s.callClient(r.Conn.Ctx, peerOf(r, ""), message); err != nil {
		s.log.Warn("nfs: cannot send a client the result of a lock request", "client", r.From, "err", err)
	}
	return rpc.AcceptSuccess
}

func peerOf(r *vfs.Request, name string) lockmgr.Peer {
	var local netip.Addr
	if r.Conn != nil {
		local = rpc.AddrOf(r.Conn.Net.LocalAddr())
	}
	return lockmgr.Peer{Addr: r.From, Name: name, Server: local}
}

// runLock checks a request and passes it to the lock manager. other is the lock that makes a TEST fail.
func (s *Server) runLock(ctx context.Context, r *vfs.Request, proc uint32, a *lockArgs) (other fabric.Lock, err error) {
	o, err := s.exports.Resolve(ctx, r, a.handle)
	if err != nil {
		return other, err
	}
	req := lockmgr.Request{
		Peer: peerOf(r, a.caller), Boot: a.boot, Process: a.process, Portal: o.Portal, Ino: o.Ino,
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
	if err := o.MayLock(ctx); err != nil {
		return other, err
	}
	err = o.UnderLockRules(a.exclusive && proc != nlmTest, func() (err error) {
		other, err = s.askManager(ctx, req, proc, a)
		return err
	})
	return other, err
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

// grantCallback returns the call that tells a client that its blocked request is granted.
func (s *Server) grantCallback(p lockmgr.Peer, a *lockArgs) lockmgr.Grant {
	var args xdr.Encoder
	args.Opaque(a.cookie)
	args.Bool(a.exclusive)
	args.Fixed(a.encoded)
	granted := rpc.OutgoingCall{Program: rpc.ProgramNLM, Version: versionNLM, Procedure: nlmGrantedCall, Args: args.Buf}
	return func(ctx context.Context) (bool, error) {
		results, err := s.callClient(ctx, p, granted)
		if err != nil {
			return false, err
		}
		results.Opaque(xdr.MaxNetobj)
		status := results.Uint32()
		if results.Bad {
			return false, rpc.ErrBadReply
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

// encodeLockHolder appends an nlm4_holder.
func encodeLockHolder(e *xdr.Encoder, l fabric.Lock) {
	e.Bool(l.Exclusive)
	e.Uint32(l.PID)
	e.Opaque(nil)
	e.Uint64(l.Start)
	if l.End >= math.MaxInt64 {
		e.Uint64(0) // to the end of the file
	} else {
		e.Uint64(l.End - l.Start + 1)
	}
}

// share answers SHARE and UNSHARE, which Windows sends when it opens and closes a file. An open that denies others
// anything cannot be enforced, and is refused.
func share(r *vfs.Request) uint32 {
	cookie := r.In.Opaque(xdr.MaxNetobj)
	for range 3 { // the caller, the file and the owner
		r.In.Opaque(xdr.MaxNetobj)
	}
	deny := r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	status := uint32(nlmGranted)
	if r.Proc == nlmShare && deny != 0 {
		status = nlmNoLocks
	}
	r.Out.Opaque(cookie)
	r.Out.Buf = xdr.AppendWords(r.Out.Buf, status, 0)
	return rpc.AcceptSuccess
}

// callClient calls a client's lock manager or status monitor.
func (s *Server) callClient(ctx context.Context, p lockmgr.Peer, c rpc.OutgoingCall) (*xdr.Decoder, error) {
	return portmap.Remote{Addr: p.Addr, Port: uint16(s.cfg.ClientPortmap), Server: p.Server}.Call(ctx, c)
}
