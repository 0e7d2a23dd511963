package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Turn is a call's place among its writer's changes. Only its caller uses it.
type Turn struct {
	Caller
	InOrder bool // false if the call follows nothing
	Rule    order.Rule
	Victim  fabric.Ino // a file whose content the call destroys, and therefore need not follow

	c        *Cache
	losses   int  // of the writer when the call began
	addsOnly bool // it takes no name and no content away
}

// TurnAtHub returns the turn of a call that waits for the publishes of its writer's closed files, even under durable=spoke.
func (c *Cache) TurnAtHub(by Caller) *Turn {
	t := &Turn{Caller: by, c: c}
	t.begin(0)
	t.Rule.UndoLog = 0
	return t
}

// TurnOfTruncation returns the turn of a call that makes a file shorter, or nil if that follows no other file and no deferred op.
func (c *Cache) TurnOfTruncation(by Caller, ino fabric.Ino) *Turn {
	t := &Turn{Caller: by, c: c}
	t.begin(ino)
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(ino)
	if order.IsSQLiteJournal(n.LastName().Name) {
		return nil
	}
	writer := t.state()
	followsOps := writer.LastOp > c.ops.LastOf(ino) && !c.ops.Reached(oplog.Point{writer.LastOp})
	if writer.Files == 0 && !followsOps {
		return nil
	}
	return t
}

func (t *Turn) begin(victim fabric.Ino) {
	closed := t.c.closed
	t.InOrder = true
	t.Victim = victim
	if t.DurableAtSpoke {
		t.Rule.UndoLog = t.Writer.ID()
		t.Rule.Hold = t.Hold
		closed.Change(t.Writer)
	}
	t.Rule.Follows = closed.Unfollowed(t.Writer, victim)
	t.losses = t.state().Losses
}

func (t *Turn) state() order.State { return t.c.closed.State(t.Writer, t.Victim) }

// Files returns the closed files that the call still follows, oldest first.
func (t *Turn) Files() []order.Version { return t.c.closed.Pending(t.Writer, t.Victim) }

// HurryOps ends the lingering of the deferred ops that the call follows. It returns them, or nil if the hub has them all.
func (t *Turn) HurryOps() oplog.Point {
	c := t.c
	c.mu.Lock()
	defer c.mu.Unlock()
	ops := c.ops.Followers(t.Victim).With(t.state().LastOp)
	if c.ops.Reached(ops) {
		return nil
	}
	c.ops.Expedite(ops)
	return ops
}

// NotePromised records that the hub has the files of the Rule, or promises of them.
func (t *Turn) NotePromised() { t.c.closed.Follow(t.Writer, t.Rule.Follows, 0) }

// CheckNoLoss returns Fenced if something that the call follows has been lost since it began.
func (t *Turn) CheckNoLoss() error {
	mayGoOn := t.Job != nil && (t.addsOnly || t.Job.HasOwnFiles()) // as for a queued op; CheckJob knows whether it shares the loss
	if t.InOrder && t.state().Losses != t.losses && !mayGoOn {
		return fabric.Fenced
	}
	return nil
}

// Promises is promises in flight. The caller must send them in a session, and call Finish.
type Promises struct {
	List []namespace.Promise
	In   *Session
}

// BeginPromises waits until some of the Rule's versions may be promised. It returns nil if all of them are published by then.
func (t *Turn) BeginPromises(ctx context.Context, versions []order.Version) (*Promises, error) {
	c := t.c
	c.mu.Lock()
	defer c.mu.Unlock()
	mustWait := func(v order.Version) bool { return c.ops.LastOf(v.Ino) != 0 || !c.files.MayPromise(v.Ino) }
	for c.sess.Lost() || slices.ContainsFunc(versions, mustWait) {
		for _, v := range versions {
			c.ops.Expedite(c.opsOfLocked(v.Ino))
		}
		if err := c.mu.Wait(ctx, c.env); err != nil {
			return nil, err
		}
	}
	list := c.files.Promise(&t.Rule, versions)
	if len(list) == 0 {
		return nil, nil
	}
	return &Promises{list, c.sess}, nil
}

// Finish records the hub's answer.
func (p *Promises) Finish(accepted bool) {
	c := p.In.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.FinishPromises(p.In.state, p.List, accepted)
	c.mu.Broadcast()
}
