package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// A session's slots are divided between namespace changes, deferred ops and publishes, so that a publish never waits
// for a change. A slot carries one command at a time, so its sequence numbers have no gaps.
const (
	PublishSlots = 64
	changeSlots  = namespace.Slots - PublishSlots - 1
	deferredSlot = namespace.Slots - 1
)

// slots hands out the slots of one session.
type slots struct {
	free    chan uint16 // free change slots
	publish [PublishSlots]env.Latch
	seq     [namespace.Slots]uint32      // guarded by owning the slot
	calls   [namespace.Slots]slotContext // likewise
}

// slotContext is the context of a slot's calls. It lasts until one is interrupted, because the wire keeps a stream open for
// as long as the context of the call that opened it.
type slotContext struct {
	ctx       context.Context
	interrupt context.CancelFunc
}

func newSlots() *slots {
	t := &slots{free: make(chan uint16, changeSlots)}
	for i := range changeSlots {
		t.free <- uint16(i)
	}
	return t
}

// Send sends ops as one command and returns their results. Use it only for commands that are harmless if they take
// effect after the caller has given up, because it reports that as an ordinary cancellation.
func (cl *Client) Send(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, _, err := cl.Submit(ctx, nil, ops, func([]namespace.OpResult) {})
	return res, err
}

// Submit sends ops as one command and retries until the outcome is known or the session ends. If ctx ends after the
// command was handed over, pending is true, and late receives the results if it takes effect after all. A command with a
// requester makes one change, and is withdrawn when the requester goes.
func (cl *Client) Submit(
	ctx context.Context, by *Requester, ops []namespace.Op, late func([]namespace.OpResult),
) (res []namespace.OpResult, pending bool, err error) {
	ss, err := cl.AwaitSession(ctx)
	if err == nil {
		err = cl.Locks.CheckNotLostHolder(ctx)
	}
	if err != nil {
		return nil, false, err
	}
	res, pending, err = cl.submitIn(ctx, ss, by, ops, late)
	if by != nil && !pending && cl.wasDropped(ctx, ss, err) {
		err = ErrUnsent
	}
	return res, pending, err
}

// wasDropped reports whether an error names a command that has ended with its session, without any effect. It asks in the next
// session.
func (cl *Client) wasDropped(ctx context.Context, old *Session, failure error) bool {
	id, inDoubt := errors.AsType[fabric.OpID](failure)
	if !inDoubt || !cl.Has(feature.Dropped) {
		return false
	}
	_, from, err := namespace.ParseOpID(id)
	if err != nil {
		return false
	}
	dropped, _ := call(ctx, cl.Resolver(), func(ctx context.Context, ss *Session) (bool, error) {
		if ss.History != old.History { // the command may have been applied in the lost history
			return false, nil
		}
		res, err := cl.SendIn(ctx, ss, &namespace.WasDropped{From: from})
		return err == nil && res[0].Code == fabric.OK, err
	})
	if dropped {
		cl.Log.Info("the change has had no effect, and is made again", "op", string(id))
	}
	return dropped
}

// submitIn is Submit for a given session.
func (cl *Client) submitIn(
	ctx context.Context, ss *Session, by *Requester, ops []namespace.Op, late func([]namespace.OpResult),
) (res []namespace.OpResult, pending bool, err error) {
	if ctx.Err() != nil {
		return nil, false, env.ContextError(ctx)
	}
	var slot uint16
	select {
	case slot = <-ss.slots.free:
	case <-ctx.Done():
		return nil, false, env.ContextError(ctx)
	}
	type outcome struct {
		res []namespace.OpResult
		err error
	}
	done := make(chan outcome)
	abandoned := make(chan struct{})
	cl.Go(func() {
		res, err := cl.send(ss, by, slot, ops)
		ss.slots.free <- slot
		select {
		case done <- outcome{res, err}:
		case <-abandoned:
			if err == nil {
				late(res)
			}
		}
	})
	select {
	case o := <-done:
		return o.res, false, o.err
	case <-ctx.Done():
		by.Leave()
		close(abandoned)
		return nil, true, env.ContextError(ctx)
	}
}

// SendOnPublishSlot sends ops on the publish slot of ino, which keeps the publishes of one file in order. It returns the first result.
func (cl *Client) SendOnPublishSlot(ss *Session, ino fabric.Ino, ops ...namespace.Op) (namespace.OpResult, error) {
	i := uint64(ino) * 0x9e3779b97f4a7c15 >> 32 % PublishSlots // hashed, because inode numbers may have any stride
	ss.slots.publish[i].Lock()
	defer ss.slots.publish[i].Unlock()
	res, err := cl.send(ss, nil, uint16(changeSlots+i), ops)
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], nil
}

// command assigns the slot's next sequence number to ops.
func command(ss *Session, slot uint16, ops []namespace.Op) namespace.Command {
	ss.slots.seq[slot]++
	return namespace.Command{
		From: namespace.Origin{Session: ss.Ticket.Session, Epoch: ss.Ticket.Epoch, Slot: slot, Seq: ss.slots.seq[slot]},
		Ops:  ops,
	}
}

// SendIn is Send in a given session, and never in a later one.
func (cl *Client) SendIn(ctx context.Context, ss *Session, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, _, err := cl.submitIn(ctx, ss, nil, ops, func([]namespace.OpResult) {})
	return res, err
}

// SendBatch sends the command of a meta.Batch. There is one at a time.
func (cl *Client) SendBatch(ss *Session, ops []namespace.Op) (Reply, error) {
	if err := cl.Journal.SyncBefore(ops); err != nil {
		return Reply{}, err
	}
	return cl.apply(ss, nil, command(ss, deferredSlot, ops))
}

// Reply is the hub's answer to a command that it has applied.
type Reply struct {
	Grants  []rights.Grant
	Results []namespace.OpResult
}

// ErrUnsent means that a command had not reached the hub when the session ended, so that it has had no effect.
var ErrUnsent error = &fabric.Error{Op: "change", Code: fabric.Fenced, Err: errors.New("the session ended before the change was sent")}

// send sends a command and applies its result to the cache. On a change slot it first waits for earlier deferred ops.
func (cl *Client) send(ss *Session, by *Requester, slot uint16, ops []namespace.Op) ([]namespace.OpResult, error) {
	if err := cl.Journal.SyncBefore(ops); err != nil {
		return nil, err
	}
	cmd := ss.BeginCommand(ops)
	var err error
	if slot < changeSlots {
		err = cmd.AwaitTurn()
	}
	if err == nil && by.gone() {
		err = errAbandoned
	}
	var reply Reply
	if err == nil {
		reply, err = cl.apply(ss, by, command(ss, slot, ops))
	} else if ss.Ctx.Err() != nil {
		err = ErrUnsent
	}
	cmd.Finish(reply.Grants, reply.Results)
	return reply.Results, err
}

// apply is applyWithRetry, and adds the command's ID to errors that leave its outcome open. Fenced is such an error,
// because it may be the reply to a retry.
func (cl *Client) apply(ss *Session, by *Requester, c namespace.Command) (Reply, error) {
	defer cl.Waits.Begin("the hub to commit a change").End()
	reply, err := applyWithRetry(ss, by, c)
	if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced {
		id := namespace.NameOf(cl.Namespace, &c)
		cl.Log.Warn("outcome of a change is unknown; look it up with 'spokefs outcome' at the hub",
			"op", string(id), "inodes", namespace.Subjects(c.Ops[0]),
			"names", fmt.Sprint(namespace.FootprintOf(c.Ops[0]).Entries), "err", err)
		err = &fabric.Error{Op: "change", Code: code, Err: id}
	}
	return reply, err
}

// applyWithRetry sends a command until its verdict is known. Denied is not a verdict: the access grant may have been
// withdrawn between two attempts.
func applyWithRetry(ss *Session, by *Requester, c namespace.Command) (Reply, error) {
	pause := env.RetryPause
	withdrawn := false
	for again := false; ; again = true {
		if again && by.gone() {
			c.Ops = withdrawal()
			withdrawn = true
			by = nil
		}
		grants, res, err := applyOnce(ss, by, c)
		switch code := fabric.CodeOf(err); {
		case err == nil:
		case code == fabric.Unavailable, code == fabric.Unknown, code == fabric.Denied:
			if !env.Backoff(ss.Ctx, &pause) {
				return Reply{}, &fabric.Error{Op: "change", Code: fabric.Unknown, Err: err}
			}
			continue
		case ss.Ctx.Err() != nil:
			return Reply{}, &fabric.Error{Op: "change", Code: fabric.Unknown, Err: err}
		default:
			// The hub has refused the command without recording its sequence number, so the next command must use that number.
			ss.slots.seq[c.From.Slot]--
			return Reply{}, err
		}
		switch res.Verdict {
		case namespace.Applied:
			if withdrawn && res.Ops[0].Code != fabric.OK { // whichever op has failed, nothing has changed
				return Reply{}, errAbandoned
			}
			return Reply{grants, res.Ops}, nil
		case namespace.NotYet:
			if !env.Backoff(ss.Ctx, &pause) {
				return Reply{}, fabric.Unknown
			}
		case namespace.Dropped:
			return Reply{}, fabric.Fenced
		case namespace.ReadAgain:
			return Reply{}, fabric.Unknown
		default:
			return Reply{}, fabric.Invalid
		}
	}
}

// applyOnce makes one attempt to send a command. The attempt ends with Unknown if the requester goes meanwhile.
func applyOnce(ss *Session, by *Requester, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	call := &ss.slots.calls[c.From.Slot]
	if call.ctx == nil || call.ctx.Err() != nil {
		call.ctx, call.interrupt = context.WithCancel(ss.Ctx)
	}
	defer by.watch(call.interrupt)()
	grants, res, err := ss.Hub.Apply(call.ctx, c)
	if err != nil && call.ctx.Err() != nil {
		err = fabric.Unknown
	}
	return grants, res, err
}

// SendRepeatable sends an op that is harmless to repeat, in whichever session lasts long enough.
func (cl *Client) SendRepeatable(ctx context.Context, ino fabric.Ino, op namespace.Op) (namespace.OpResult, error) {
	return call(ctx, cl.Resolver(), func(_ context.Context, ss *Session) (namespace.OpResult, error) {
		return cl.SendOnPublishSlot(ss, ino, op)
	})
}

// HasMarker asks the hub whether a file has this node's dirty marker. If so, no other node has changed the file, and any
// difference comes from one of our own publishes whose reply was lost.
func (cl *Client) HasMarker(ctx context.Context, ino fabric.Ino) (bool, error) {
	if !cl.Meta.FileState(ino).MayHaveMarker {
		return false, nil
	}
	return call(ctx, cl.Resolver(), func(_ context.Context, ss *Session) (bool, error) { return cl.HasMarkerIn(ss, ino) })
}

// HasMarkerIn is one attempt of HasMarker, which waits for no deferred op.
func (cl *Client) HasMarkerIn(ss *Session, ino fabric.Ino) (bool, error) {
	res, err := cl.SendOnPublishSlot(ss, ino, &namespace.KeepMarks{First: ino, Last: ino, Keep: []fabric.Ino{ino}})
	return res.Number > 0, err
}
