package spoke

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// This file sends ops to the hub as commands, each of which takes effect exactly once. See "Exactly-once commands" in
// docs/internals/coherence.md.

// commandSender sends commands on the session's slots, and applies their results to the cache. A command keeps its slot and
// sequence number through all retries, and a namespace change never overtakes a related deferred op.
type commandSender struct {
	*coherentState
	markers *dirtyMarkers

	lostHolders locktable.LostHolders // programs whose changes are refused; has its own mutex
}

// runAtHub sends one op and returns its result, with the result's code as the error. When it returns, the node's other
// observers have dropped what the op changed. Unknown means that the op may still take effect. group is its Ordered, if any.
func (cs *commandSender) runAtHub(
	ctx context.Context, op namespace.Op, skip fabric.Watcher, group ...namespace.Op,
) (namespace.OpResult, error) {
	if err := cs.awaitLease(ctx); err != nil {
		return namespace.OpResult{}, err
	}
	res, pending, err := cs.submit(ctx, cs.requesterOf(ctx), append([]namespace.Op{op}, group...), func(res []namespace.OpResult) {
		cs.finishOp(cs.ctx, op, &res[0], 0) // the caller's own front end has not seen the result either
	})
	if pending {
		err = inDoubt(err)
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], cs.finishOp(ctx, op, &res[0], skip)
}

// awaitLease waits while the lease has lapsed. A change that is held back here has not been sent, so its caller can
// still be told that nothing happened.
func (cs *commandSender) awaitLease(ctx context.Context) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.awaitLocked(ctx, func() bool { return cs.deps.Boot() < cs.sess.rights.Until() })
}

// A session's slots are divided between namespace changes, deferred ops and publishes, so that a publish never waits
// for a change. A slot carries one command at a time, so its sequence numbers have no gaps.
const (
	publishSlots = 64
	changeSlots  = namespace.Slots - publishSlots - 1
	deferredSlot = namespace.Slots - 1
)

// slots hands out the slots of one session.
type slots struct {
	free    chan uint16 // free change slots
	publish [publishSlots]latch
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

// sendOps sends ops as one command and returns their results. Use it only for commands that are harmless if they take
// effect after the caller has given up, because it reports that as an ordinary cancellation.
func (cs *commandSender) sendOps(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, _, err := cs.submit(ctx, nil, ops, func([]namespace.OpResult) {})
	return res, err
}

// submit sends ops as one command and retries until the outcome is known or the session ends. If ctx ends after the
// command was handed over, pending is true, and late receives the results if it takes effect after all. A command with a
// requester makes one change, and is withdrawn when the requester goes.
func (cs *commandSender) submit(
	ctx context.Context, by *requester, ops []namespace.Op, late func([]namespace.OpResult),
) (res []namespace.OpResult, pending bool, err error) {
	ss, err := cs.session(ctx)
	if err == nil {
		err = cs.checkNotLostHolder(ctx)
	}
	if err != nil {
		return nil, false, err
	}
	return cs.submitIn(ctx, ss, by, ops, late)
}

// submitIn is submit for a given session.
func (cs *commandSender) submitIn(
	ctx context.Context, ss *session, by *requester, ops []namespace.Op, late func([]namespace.OpResult),
) (res []namespace.OpResult, pending bool, err error) {
	if ctx.Err() != nil {
		return nil, false, contextError(ctx)
	}
	var slot uint16
	select {
	case slot = <-ss.slots.free:
	case <-ctx.Done():
		return nil, false, contextError(ctx)
	}
	type outcome struct {
		res []namespace.OpResult
		err error
	}
	done := make(chan outcome)
	abandoned := make(chan struct{})
	cs.workers.Go(func() {
		res, err := cs.send(ss, by, slot, ops)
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
		by.leave()
		close(abandoned)
		return nil, true, contextError(ctx)
	}
}

// sendOnPublishSlot sends ops on the publish slot of ino, which keeps the publishes of one file in order. It returns the first result.
func (cs *commandSender) sendOnPublishSlot(ss *session, ino fabric.Ino, ops ...namespace.Op) (namespace.OpResult, error) {
	i := uint64(ino) * 0x9e3779b97f4a7c15 >> 32 % publishSlots // hashed, because inode numbers may have any stride
	ss.slots.publish[i].Lock()
	defer ss.slots.publish[i].Unlock()
	res, err := cs.send(ss, nil, uint16(changeSlots+i), ops)
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], nil
}

// command assigns the slot's next sequence number to ops.
func (ss *session) command(slot uint16, ops []namespace.Op) namespace.Command {
	ss.slots.seq[slot]++
	return namespace.Command{
		From: namespace.Origin{Session: ss.link.Ticket.Session, Epoch: ss.link.Ticket.Epoch, Slot: slot, Seq: ss.slots.seq[slot]},
		Ops:  ops,
	}
}

// send sends a command and applies its result to the cache. On a change slot it first waits for earlier deferred ops.
func (cs *commandSender) send(ss *session, by *requester, slot uint16, ops []namespace.Op) ([]namespace.OpResult, error) {
	err := cs.markers.syncJournalBefore(ops)
	if err != nil {
		return nil, err
	}
	cs.mu.Lock()
	t := cs.inflight.begin(ops, cs.meta.dirs)
	if slot < changeSlots {
		err = cs.awaitDeferredLocked(ss.ctx, cs.beforeCommand(ops, &t))
	}
	cs.mu.Unlock()
	if err == nil && by.gone() {
		err = errAbandoned
	}
	var res namespace.Result
	if err == nil {
		res, err = cs.apply(ss, by, ss.command(slot, ops))
	} else if ss.ctx.Err() != nil {
		err = fabric.Fenced
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.inflight.finish(t)
	cs.broadcastLocked()
	if err != nil {
		cs.meta.forgetTouched(ops)
		return nil, err
	}
	cs.applyResultLocked(ss, t.before, ops, res)
	return res.Ops, nil
}

// apply is applyWithRetry, and adds the command's ID to errors that leave its outcome open. Fenced is such an error,
// because it may be the reply to a retry.
func (cs *commandSender) apply(ss *session, by *requester, c namespace.Command) (namespace.Result, error) {
	defer cs.waits.Begin("the hub to commit a change").End()
	res, err := cs.applyWithRetry(ss, by, c)
	if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced {
		id := namespace.NameOf(cs.info.Name, &c)
		cs.deps.Slog.Warn("outcome of a change is unknown; look it up with 'spokefs outcome' at the hub",
			"op", string(id), "inodes", namespace.Subjects(c.Ops[0]), "names", fmt.Sprint(entryNames(c.Ops[0])), "err", err)
		err = &fabric.Error{Op: "change", Code: code, Err: id}
	}
	return res, err
}

// applyWithRetry sends a command until its verdict is known. Denied is not a verdict: the access grant may have been
// withdrawn between two attempts.
func (cs *commandSender) applyWithRetry(ss *session, by *requester, c namespace.Command) (namespace.Result, error) {
	pause := retryPause
	withdrawn := false
	for again := false; ; again = true {
		if again && by.gone() {
			c.Ops = withdrawal()
			withdrawn = true
			by = nil
		}
		grants, res, err := ss.applyOnce(by, c)
		switch code := fabric.CodeOf(err); {
		case err == nil:
		case code == fabric.Unavailable, code == fabric.Unknown, code == fabric.Denied:
			if !backoff(ss.ctx, &pause) {
				return res, &fabric.Error{Op: "change", Code: fabric.Unknown, Err: err}
			}
			continue
		case ss.ctx.Err() != nil:
			return res, &fabric.Error{Op: "change", Code: fabric.Unknown, Err: err}
		default:
			// The hub refused the command before logging it, so its sequence number is free again.
			ss.slots.seq[c.From.Slot]--
			return res, err
		}
		switch res.Verdict {
		case namespace.Applied:
			if withdrawn && res.Ops[0].Code != fabric.OK { // whichever op has failed, nothing has changed
				return res, errAbandoned
			}
			cs.mu.Lock()
			for _, g := range grants {
				cs.acceptGrantLocked(ss, g)
			}
			cs.mu.Unlock()
			return res, nil
		case namespace.NotYet:
			if !backoff(ss.ctx, &pause) {
				return res, fabric.Unknown
			}
		case namespace.Dropped:
			return res, fabric.Fenced
		case namespace.ReadAgain:
			return res, fabric.Unknown
		default:
			return res, fabric.Invalid
		}
	}
}

// applyOnce makes one attempt to send a command. The attempt ends with Unknown if the requester goes meanwhile.
func (ss *session) applyOnce(by *requester, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	call := &ss.slots.calls[c.From.Slot]
	if call.ctx == nil || call.ctx.Err() != nil {
		call.ctx, call.interrupt = context.WithCancel(ss.ctx)
	}
	defer by.watch(call.interrupt)()
	grants, res, err := ss.link.Hub.Apply(call.ctx, c)
	if err != nil && call.ctx.Err() != nil {
		err = fabric.Unknown
	}
	return grants, res, err
}
