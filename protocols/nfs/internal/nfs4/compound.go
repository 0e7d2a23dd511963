package nfs4

import (
	"context"
	"errors"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// status is an error that has no fabric.Code.
type status = state4.Status

const errBadXDR = status(v4.NFS4ERR_BADXDR)

// compound is a request of version 4: a list of operations, which ends at the first that fails.
type compound struct {
	*vfs.Request
	s            *Server
	minor        uint32
	index, count uint32 // of the running operation, and of all
	start        int    // where the results begin in Out
	statusAt     int    // where Out has the status of the last operation

	slot     state4.Request
	begun    state4.Begun
	client   *state4.Client  // nil without SEQUENCE
	visit    *visit          // likewise
	gathered <-chan struct{} // the visit's
	claims   []*claim        // on which it relies
	mustKeep bool            // the client wants the reply to be kept
	written  int             // bytes, by all operations
	changing bool            // a change has begun
	changed  bool            // an operation has taken effect, so the client must not be told to try again

	current, saved cursor
}

// Answer answers NFS version 4.
func (s *Server) Answer(ctx context.Context, r *vfs.Request) uint32 {
	switch {
	case r.Proc == 0:
		return rpc.AcceptSuccess
	case r.Proc > 1:
		return rpc.AcceptProcUnavail
	}
	tag := r.In.Opaque(v4.NFS4_OPAQUE_LIMIT)
	c := &compound{Request: r, s: s, minor: r.In.Uint32(), count: r.In.Uint32(), start: len(r.Out.Buf)}
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	if c.forward() {
		return rpc.AcceptSuccess
	}
	r.Out.Uint32(0)
	r.Out.Opaque(tag)
	countAt := r.Out.Reserve()
	result := v4.NFS4_OK
	if lastOperation[c.minor] == 0 {
		result = v4.NFS4ERR_MINOR_VERS_MISMATCH
	}
	for ; result == v4.NFS4_OK && c.index < c.count; c.index++ {
		result = c.step(ctx)
		if len(c.begun.Reply) > 0 {
			r.Out.Buf = append(r.Out.Buf[:c.start], c.begun.Reply...)
			return rpc.AcceptSuccess
		}
	}
	r.Out.Set(c.start, uint32(result))
	r.Out.Set(countAt, c.index)
	c.finish(result)
	r.Silent = r.Conn != nil && r.Conn.Serving.Err() != nil // the next process answers what was cut short
	return rpc.AcceptSuccess
}

// step runs the next operation, and appends its result.
func (c *compound) step(ctx context.Context) v4.Nfsstat4 {
	number := v4.NfsOpnum4(c.In.Uint32())
	if number < v4.OP_ACCESS || number > lastOperation[c.minor] {
		number = v4.OP_ILLEGAL
	}
	c.Out.Uint32(uint32(number))
	statusAt := c.Out.Reserve()
	result := c.checkPlace(number)
	if result == v4.NFS4_OK {
		result = c.runMeasured(ctx, number)
	}
	if result == v4.NFS4_OK {
		result = c.checkReplySize()
	}
	if result != v4.NFS4_OK && result != v4.NFS4ERR_DENIED { // which describes the other lock
		c.DropData()
		c.Out.Buf = c.Out.Buf[:statusAt+4]
		if number == v4.OP_SETATTR {
			encodeBitmap(&c.Out, bitmap{})
		}
	}
	c.Out.Set(statusAt, uint32(result))
	c.statusAt = statusAt
	return result
}

// checkPlace refuses an operation that cannot run at this point.
func (c *compound) checkPlace(number v4.NfsOpnum4) v4.Nfsstat4 {
	first := c.index == 0
	switch {
	case c.In.Bad:
		return v4.NFS4ERR_BADXDR
	case number == v4.OP_ILLEGAL:
		return v4.NFS4ERR_OP_ILLEGAL
	case c.begun.Repeated:
		return v4.NFS4ERR_RETRY_UNCACHED_REP
	case number == v4.OP_SEQUENCE:
		if !first {
			return v4.NFS4ERR_SEQUENCE_POS
		}
	case first && operations[number].traits&sessionless == 0:
		return v4.NFS4ERR_OP_NOT_IN_SESSION
	case c.count > 1 && (first || number == v4.OP_BIND_CONN_TO_SESSION):
		return v4.NFS4ERR_NOT_ONLY_OP
	case operations[number].run == nil:
		return v4.NFS4ERR_NOTSUPP
	}
	return v4.NFS4_OK
}

func (c *compound) last() bool { return c.index == c.count-1 }

func (c *compound) checkReplySize() v4.Nfsstat4 {
	session := c.begun.Session
	size := uint32(len(c.Out.Buf) - rpc.MarkSize + c.DataLen())
	switch {
	case session == nil:
	case size > session.Fore.Reply || len(c.Out.Buf) > c.s.cfg.MaxList+fabric.MaxXattrValue+rpc.SmallBlock:
		return v4.NFS4ERR_REP_TOO_BIG
	case c.mustKeep && size > session.Fore.CachedReply:
		return v4.NFS4ERR_REP_TOO_BIG_TO_CACHE
	}
	return v4.NFS4_OK
}

// runMeasured runs an operation, and counts and times it.
func (c *compound) runMeasured(ctx context.Context, number v4.NfsOpnum4) v4.Nfsstat4 {
	op := &operations[number]
	var err error
	if op.traits&changes != 0 {
		ctx, err = c.beginChange(ctx)
	} else if c.changed {
		ctx = c.WithoutDeadline(ctx)
	}
	var call observe.Call
	if op.metric != "" {
		call = c.s.ops[number].Begin()
	}
	c.Written = 0
	if err == nil {
		err = op.run(c, call.Context(ctx))
	}
	c.claimCurrent()
	c.written += c.Written
	result := c.statusOf(err)
	if err == nil && op.traits&changes != 0 {
		c.changed = true
	}
	if op.metric == "" {
		if err == nil {
			return result
		}
		call = c.s.ops[number].Begin()
	}
	if result == v4.NFS4ERR_SERVERFAULT {
		c.s.log.Error("nfs: internal error", "operation", number, "client", c.From, "error", err)
	}
	c.Err = err
	call.End(c.Result(vfs.OutcomeOfStatus(uint32(result))))
	return result
}

// beginChange returns the context for a change, which neither times out nor ends with the connection: the client
// fetches the outcome from the slot, over any connection. But the change starts only while its client waits, and otherwise a
// retransmission runs it. beginChange also forgets the attributes that the change may outdate.
func (c *compound) beginChange(ctx context.Context) (context.Context, error) {
	if err := c.awaitStage(ctx, c.gathered); err != nil {
		return ctx, err
	}
	if _, err := c.relyOnClaim(ctx, fenced); err != nil {
		return ctx, err
	}
	c.changing = true
	c.forgetAttrs()
	return c.WithoutDeadline(ctx), nil
}

// once returns a view of the current file system in which the hub recognizes a change that it has made before.
func (c *compound) once() vfs.Object {
	o := c.current.Object
	c.s.state.lock()
	id := c.s.state.orphans.FirstID(c.slot) // the client may have sent the request before, in a session that is lost
	c.s.state.unlock()
	o.Who.Op = vfs.RequestKey(o.Portal, id.Session[:], xdr.AppendWords(nil, id.Slot, id.Sequence, c.index))
	o.FS = o.Portal.As(o.Who)
	return o
}

// statusOf returns the status of an error. The two versions number theirs alike, and DELAY is JUKEBOX.
func (c *compound) statusOf(err error) v4.Nfsstat4 {
	if st, ok := err.(status); ok {
		return v4.Nfsstat4(st)
	}
	switch code := fabric.CodeOf(err); {
	case errors.Is(err, lockmgr.ErrGrace):
		return v4.NFS4ERR_GRACE
	case code == fabric.NoXattr:
		return statusNoXattr
	case code == fabric.Precondition: // a clone has met another change
		err = fabric.Unavailable
	}
	st := v4.Nfsstat4(vfs.StatusFor(err))
	if st == v4.NFS4ERR_DELAY && (c.changed || c.Portal != nil && vfs.FailAfterPassed(c.Portal)) {
		return v4.NFS4ERR_IO
	}
	return st
}

// finish leaves the reply in the request's slot.
func (c *compound) finish(result v4.Nfsstat4) {
	if c.begun.Session == nil || c.begun.Repeated {
		return
	}
	reply := c.Out.Buf[c.start:]
	if c.Data != nil || c.Spliced != nil {
		reply = nil
	}
	c.visit.traffic.Add(c.DataLen(), c.written)
	c.leaveClaims()
	t := c.s.state.lock()
	defer c.s.state.unlock()
	c.s.state.wakeSlotLocked(c.slot)
	if result != v4.NFS4_OK && result != v4.NFS4ERR_DELAY && c.client.Evicted() && c.Conn != nil {
		c.Conn.Net.Close() // the client would take its state for lost; a retransmission tells it to reclaim
	}
	if result != v4.NFS4_OK && c.changing && c.DropIfAbandoned() {
		t.Interrupt(c.begun.Session, c.slot.Slot)
		return
	}
	t.Finish(c.begun.Session, c.slot.Slot, reply)
	if result != v4.NFS4ERR_DELAY {
		c.s.state.orphans.Answered(c.slot)
	}
}
