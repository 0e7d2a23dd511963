package spoke

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file sends ops to the hub as commands, each of which takes effect exactly once. See "Exactly-once commands" in
// docs/internals/coherence.md.

// runAtHub sends one op and gives its result, whose code is the error. The node's other observers have
// dropped what the op changed when it returns. Unknown: the op may still take effect.
func (s *Spoke) runAtHub(ctx context.Context, op namespace.Op, skip fabric.Watcher) (namespace.OpResult, error) {
	if err := s.awaitLease(ctx); err != nil {
		return namespace.OpResult{}, err
	}
	res, pending, err := s.submit(ctx, []namespace.Op{op}, func(res []namespace.OpResult) {
		s.finishOp(s.ctx, op, &res[0], 0) // the caller's own front end has not seen the result either
	})
	if pending {
		err = inDoubt(err)
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], s.finishOp(ctx, op, &res[0], skip)
}

// awaitLease waits while the lease has lapsed. A change that is held back here has not been sent, so its caller can
// still be told that nothing happened.
func (s *Spoke) awaitLease(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaitLocked(ctx, func() bool { return s.deps.Boot() < s.sess.rights.Until() })
}

// The slots of a session (A33): most for changes of names and attributes, one for the backlog and the
// rest for publishes, which must never wait for those (A12). A slot has one command at a time,
// so its seqs have no gap.
const (
	publishSlots = 64
	changeSlots  = namespace.Slots - publishSlots - 1
	deferredSlot = namespace.Slots - 1
)

// slots hands out the slots of one session.
type slots struct {
	free    chan uint16 // of changes
	publish [publishSlots]latch
	seq     [namespace.Slots]uint32 // guarded by having the slot
}

func newSlots() *slots {
	t := &slots{free: make(chan uint16, changeSlots)}
	for i := range changeSlots {
		t.free <- uint16(i)
	}
	return t
}

// sendOps sends ops as one command and returns their results. It is for commands that do no harm if they take
// effect after the caller has given up, and then reports that like any other wait that ended.
func (s *Spoke) sendOps(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, _, err := s.submit(ctx, ops, func([]namespace.OpResult) {})
	return res, err
}

// submit sends ops as one command, again and again until its outcome is known or the session ends. If ctx ends
// after the command was handed over, pending is true: the command goes on, and late gets its results.
func (s *Spoke) submit(ctx context.Context, ops []namespace.Op, late func([]namespace.OpResult)) (res []namespace.OpResult, pending bool, err error) {
	ss, err := s.session(ctx)
	if err != nil {
		return nil, false, err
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
	done, abandoned := make(chan outcome), make(chan struct{})
	s.workers.Go(func() {
		res, err := s.send(ss, slot, ops)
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
		close(abandoned)
		return nil, true, contextError(ctx)
	}
}

// sendOnPublishSlot sends a publish on a slot of its own; those of one file are in order.
func (s *Spoke) sendOnPublishSlot(ss *session, ino fabric.Ino, op namespace.Op) (namespace.OpResult, error) {
	i := uint64(ino) * 0x9e3779b97f4a7c15 >> 32 % publishSlots // the numbers of files may have any stride
	ss.slots.publish[i].Lock()
	defer ss.slots.publish[i].Unlock()
	res, err := s.send(ss, uint16(changeSlots+i), []namespace.Op{op})
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], nil
}

// command gives ops their place in a slot.
func (ss *session) command(slot uint16, ops []namespace.Op) namespace.Command {
	ss.slots.seq[slot]++
	return namespace.Command{
		From: namespace.Origin{Session: ss.link.Ticket.Session, Epoch: ss.link.Ticket.Epoch, Slot: slot, Seq: ss.slots.seq[slot]},
		Ops:  ops,
	}
}

// send sends a command, a change after all earlier steps, and repeats it until it is answered.
func (s *Spoke) send(ss *session, slot uint16, ops []namespace.Op) ([]namespace.OpResult, error) {
	err := s.syncJournalBefore(ops)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	t := s.inflight.begin(ops, s.meta.dirs)
	if slot < changeSlots {
		err = s.drainToLocked(ss.ctx, s.deferred.tail)
	}
	s.mu.Unlock()
	var res namespace.Result
	if err == nil {
		res, err = s.apply(ss, ss.command(slot, ops))
	} else if ss.ctx.Err() != nil {
		err = fabric.Fenced
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inflight.finish(t)
	s.broadcastLocked()
	if err != nil {
		s.meta.forgetTouched(ops)
		return nil, err
	}
	s.applyResultLocked(ss, t.before, ops, res)
	return res.Ops, nil
}

// apply is repeat, with the command's id in an error that leaves open whether it was carried out (A35). Fenced
// is one: it may be the answer to a repetition.
func (s *Spoke) apply(ss *session, c namespace.Command) (namespace.Result, error) {
	res, err := s.applyWithRetry(ss, c)
	if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced {
		id := namespace.NameOf(s.info.Name, &c)
		s.deps.Slog.Warn("the outcome of a change is unknown: 'spokefs outcome' at the hub tells it",
			"op", string(id), "inodes", namespace.Subjects(c.Ops[0]), "names", fmt.Sprint(entryNames(c.Ops[0])), "err", err)
		err = &fabric.Error{Op: "change", Code: code, Err: id}
	}
	return res, err
}

// applyWithRetry sends a command until its verdict is known. Denied is none: the grant may have been withdrawn between
// two attempts.
func (s *Spoke) applyWithRetry(ss *session, c namespace.Command) (namespace.Result, error) {
	pause := retryPause
	for {
		grants, res, err := ss.link.Hub.Apply(ss.ctx, c)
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
			// The hub refused it before it had a place in the log: the seq is free again.
			ss.slots.seq[c.From.Slot]--
			return res, err
		}
		switch res.Verdict {
		case namespace.Applied:
			s.mu.Lock()
			for _, g := range grants {
				s.acceptGrantLocked(ss, g)
			}
			s.mu.Unlock()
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
