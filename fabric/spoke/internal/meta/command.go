package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Command is a command in flight. Until Finish, the cache serves nothing that it may change.
type Command struct {
	ss     *Session
	ops    []namespace.Op
	flight *names.Flight
}

// BeginCommand records a command that is about to be sent.
func (ss *Session) BeginCommand(ops []namespace.Op) *Command {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.begun++
	return &Command{ss: ss, ops: ops, flight: c.names.BeginFlight(ops)}
}

// AwaitTurn returns once the hub has the deferred ops that the command must not overtake.
func (cmd *Command) AwaitTurn() error {
	c := cmd.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.inflight.sent[cmd] = true }()
	inos := c.names.Touched(cmd.flight, c.ops.Inodes())
	for _, op := range cmd.ops {
		more, known := dependencies(op)
		if !known {
			return c.awaitOpsLocked(cmd.ss.Ctx, c.ops.All())
		}
		inos = append(inos, more...)
	}
	return c.awaitOpsLocked(cmd.ss.Ctx, c.ops.Before(inos...))
}

// dependencies returns the inodes that an op relies on besides those that it changes. ok is false if they are unknown.
func dependencies(op namespace.Op) (inos []fabric.Ino, ok bool) {
	switch op := op.(type) {
	case *namespace.Make:
		return []fabric.Ino{op.Dir}, true
	case *namespace.NextCookie:
		return []fabric.Ino{op.Dir}, true
	case *namespace.Lock:
		return []fabric.Ino{op.Ino}, true
	case *namespace.Unlock:
		return []fabric.Ino{op.Ino}, true
	case *namespace.TestLock:
		return []fabric.Ino{op.Ino}, true
	case *namespace.CacheLock:
		return []fabric.Ino{op.Ino}, true
	case *namespace.ReturnLock:
		return []fabric.Ino{op.Ino}, true
	case *namespace.DropHold:
		return op.Inos, true
	case *namespace.Ordered, *namespace.Follows, *namespace.Nearby, *namespace.WasDropped, *namespace.Reserve:
		return nil, true
	}
	return nil, len(namespace.Subjects(op)) > 0
}

// Finish applies the command's results, and the rights that came with them. results is nil if its outcome is unknown.
func (cmd *Command) Finish(grants []rights.Grant, results []namespace.OpResult) {
	ss, c := cmd.ss, cmd.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	ss.acceptLocked(grants...)
	c.names.FinishFlight(ss.state.Session, cmd.flight, results)
	if ss == c.sess {
		for i := range min(len(cmd.ops), len(results)) {
			c.guesses.NoteResult(cmd.ops[i], &results[i])
		}
	}
	for i := range results {
		c.noteRemovedLocked(&results[i]) // before AwaitRemovals returns
	}
	delete(c.inflight.sent, cmd)
	c.inflight.ended++
	c.mu.Broadcast()
}

// AwaitRemovals waits for the replies to the commands that have been sent, and may have taken a file's last name.
func (c *Cache) AwaitRemovals(ctx context.Context, ino fabric.Ino) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var removals []*Command
	for cmd := range c.inflight.sent {
		if slices.Contains(c.names.Touched(cmd.flight, slices.Values([]fabric.Ino{ino})), ino) {
			removals = append(removals, cmd)
		}
	}
	return c.mu.Await(ctx, c.env, func() bool {
		return !slices.ContainsFunc(removals, func(cmd *Command) bool { return c.inflight.sent[cmd] })
	})
}

func (c *Cache) noteRemovedLocked(r *namespace.OpResult) {
	if r.Lost.Ino != 0 && r.Lost.Nlink == 0 {
		c.files.NoteRemoved(r.Lost.Ino)
	}
}

// NeedsJournalSync reports whether the journal and its copy must be synced before the hub gets some ops.
func (c *Cache) NeedsJournalSync(ops []namespace.Op) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.markers.NeedJournalSync(ops)
}

// ResultAttr returns the attributes to reply with: the current ones, or the original ones for a retransmission.
func (c *Cache) ResultAttr(r *namespace.OpResult) fabric.Attr {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(r.Attr.Ino)
	if r.Again || !n.IsValid() || !c.names.Valid(n.Ino, rights.R) {
		return r.Attr
	}
	return c.names.AttrOf(n)
}

// Aftermath is what must follow the result of a change.
type Aftermath struct {
	// Versions are the new attributes of dirty files. The journal needs them, so that a replay does not take them for another
	// site's change. A version is left out while the journal lacks the change itself.
	Versions []*fabric.Attr
	Orphan   *Orphan // nil unless the change has removed a file that the node no longer needs
}

// Conclude ends a change whose result is in the cache. It may be called again.
func (c *Cache) Conclude(r *namespace.OpResult) (a Aftermath) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, attr := range []*fabric.Attr{&r.Attr, &r.Lost} {
		if c.files.Has(attr.Ino) && c.files.UnjournaledOp(attr.Ino) == nil {
			a.Versions = append(a.Versions, attr)
		}
	}
	c.noteRemovedLocked(r)
	a.Orphan = c.forgetOrphanLocked(r.Lost.Ino)
	return a
}
