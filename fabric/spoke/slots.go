package spoke

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// The slots of a session (A33): most for changes of names and attributes, one for the backlog and the
// rest for publishes, which must never wait for those (A12). A slot has one command at a time,
// so its seqs have no gap.
const (
	publishSlots = 64
	changeSlots  = namespace.Slots - publishSlots - 1
	backlogSlot  = namespace.Slots - 1
)

// slots hands out the slots of one session.
type slots struct {
	free chan uint16 // of changes
	mu   [publishSlots]latch
	seq  [namespace.Slots]uint32 // guarded by having the slot
}

func newSlots() *slots {
	t := &slots{free: make(chan uint16, changeSlots)}
	for i := range changeSlots {
		t.free <- uint16(i)
	}
	return t
}

// change sends ops as one command and returns their results. It is for commands that do no harm if they take
// effect after the caller has given up, and then reports that like any other wait that ended.
func (s *Spoke) change(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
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
		return nil, false, ended(ctx)
	}
	type outcome struct {
		res []namespace.OpResult
		err error
	}
	done, abandoned := make(chan outcome), make(chan struct{})
	s.done.Go(func() {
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
		return nil, true, ended(ctx)
	}
}

// awaitLease waits while the lease has lapsed. A change that is held back here can still be refused for
// certain when its caller gives up.
func (s *Spoke) awaitLease(ctx context.Context) error {
	var pause time.Duration
	for {
		s.mu.Lock()
		live := s.deps.Boot() < s.sess.held.Until()
		s.mu.Unlock()
		switch {
		case live:
			return nil
		case s.ctx.Err() != nil:
			return fabric.Unavailable
		case !backoff(ctx, &pause):
			return ended(ctx)
		}
	}
}

// inDoubt returns the error for a call that failed with err after its change was made or sent. Unavailable,
// Canceled and Held tell front ends that nothing happened, so they become Unknown.
func inDoubt(err error) error {
	switch fabric.CodeOf(err) {
	case fabric.Unavailable, fabric.Canceled, fabric.Held:
		return &fabric.Error{Op: "change", Code: fabric.Unknown, Err: err}
	}
	return err
}

// publishOp sends a publish on a slot of its own; those of one file are in order.
func (s *Spoke) publishOp(ss *session, ino fabric.Ino, op namespace.Op) (namespace.OpResult, error) {
	i := uint64(ino) * 0x9e3779b97f4a7c15 >> 32 % publishSlots // the numbers of files may have any stride
	ss.slots.mu[i].Lock()
	defer ss.slots.mu[i].Unlock()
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
	err := s.syncBefore(ops)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	t := s.sending(ops)
	if slot < changeSlots {
		err = s.drainTo(ss.ctx, s.backlog.tail)
	}
	s.mu.Unlock()
	var res namespace.Result
	if err == nil {
		res, err = s.outcome(ss, ss.command(slot, ops))
	} else if ss.ctx.Err() != nil {
		err = fabric.Fenced
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.landed(t)
	if err != nil {
		s.unsure(ops)
		return nil, err
	}
	s.digest(ss, t.before, ops, res)
	return res.Ops, nil
}

// outcome is repeat, with the command's id in an error that leaves open whether it was carried out (A35). Fenced
// is one: it may be the answer to a repetition.
func (s *Spoke) outcome(ss *session, c namespace.Command) (namespace.Result, error) {
	res, err := s.repeat(ss, c)
	if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced {
		id := namespace.NameOf(s.info.Name, &c)
		s.deps.Slog.Warn("the outcome of a change is unknown: 'spokefs outcome' at the hub tells it",
			"op", string(id), "inodes", namespace.Subjects(c.Ops[0]), "names", fmt.Sprint(names(c.Ops[0])), "err", err)
		err = &fabric.Error{Op: "change", Code: code, Err: id}
	}
	return res, err
}

// repeat sends a command until its verdict is known. Denied is none: the grant may have been withdrawn between
// two attempts.
func (s *Spoke) repeat(ss *session, c namespace.Command) (namespace.Result, error) {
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
				s.grant(ss, g)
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
