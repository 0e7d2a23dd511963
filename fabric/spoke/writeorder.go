package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/storage"
)

// A change of names follows the files that its writer has closed before. This file has the caller's part of that rule, and
// batch.go has the part of deferred ops. See docs/internals/write-order.md.

// ordered reports whether the hub can keep a writer's changes in order.
func (e *env) ordered() bool { return e.clusterHas(fabric.VersionWriteOrder) }

func (v *view) writer() order.Writer {
	return order.Writer{Portal: v.p.name, UID: v.who.UID, Commit: v.who.Commit}
}

// Finish implements fabric.Finisher.
func (h *handle) Finish() {
	if h.mode&fabric.OpenWrite != 0 && h.v.who.Commit == fabric.CommitSync { // other front ends finish a file with Sync
		h.v.finish(h.ino)
	}
}

// finish makes the caller's later changes follow a file's present content.
func (v *view) finish(ino fabric.Ino) {
	s := v.s
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.dirty[ino]
	if n == nil || n.state.Nlink == 0 || isSQLiteJournal(n.name) || !s.ordered() {
		return
	}
	left := n.file.bytesLeft()
	n.file.mu.Lock()
	defer n.file.mu.Unlock()
	if n.file.dirty {
		s.closed.Close(v.writer(), order.Version{Ino: ino, Seq: n.file.seq, Bytes: left})
	}
}

// change is one call that must keep its place among its writer's changes.
type change struct {
	*view
	order.Rule
	// inOrder is false if the change follows nothing.
	inOrder bool
	victim  fabric.Ino // a file whose content the change destroys, and therefore need not follow
	losses  int        // of the writer when the call began
}

func (v *view) newChange(victim fabric.Ino) *change {
	c := &change{view: v, inOrder: true, victim: victim}
	if v.durableAtSpoke() {
		c.UndoLog = v.writer().ID()
		c.Hold = v.p.policy.HoldMax
		v.s.closed.Change(v.writer())
	}
	c.Follows = v.s.closed.Unfollowed(v.writer(), victim)
	c.losses = c.state().Losses
	return c
}

func (c *change) state() order.State { return c.s.closed.State(c.writer(), c.victim) }

// lostItsReason reports whether something that the change follows was parked or skipped during the call.
func (c *change) lostItsReason() bool { return c.inOrder && c.state().Losses != c.losses }

// beginChange returns once an op may be deferred. If the op goes to the hub instead, it must wait in awaitTurn.
func (v *view) beginChange(ctx context.Context, op namespace.Op) (*change, error) {
	names := entryNames(op)
	if len(names) == 0 || len(names) == 1 && isSQLiteJournal(names[0].name) && !ofDirectory(op) || !v.s.ordered() {
		return &change{view: v}, nil
	}
	var victim fabric.Ino
	switch op := op.(type) {
	case *namespace.Link:
		v.finish(op.Ino)
	case *namespace.Remove:
		victim = v.s.dirtyFileAt(names[0])
	case *namespace.Rename:
		v.finish(v.s.dirtyFileAt(names[0]))
		if target := v.s.dirtyFileAt(names[1]); op.Mode == fabric.RenameReplace {
			victim = target
		} else if op.Mode == fabric.RenameExchange {
			v.finish(target)
		}
	}
	c := v.newChange(victim)
	return c, c.limitBacklog(ctx)
}

// ofDirectory reports whether an op makes or removes a directory.
func ofDirectory(op namespace.Op) bool {
	switch op := op.(type) {
	case *namespace.Make:
		return op.Spec.Type == fabric.TypeDir
	case *namespace.Remove:
		return op.Kind == fabric.RemoveDir
	}
	return false
}

// dirtyFileAt returns the inode of a name if that file may have unpublished writes, and otherwise possibly 0.
func (s *coherentState) dirtyFileAt(at entryName) fabric.Ino {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.meta.dir(at.dir); d != nil {
		if e, ok := d.entries[at.name]; ok || d.complete {
			return e.ino
		}
	}
	for ino, n := range s.dirty { // no other node can have renamed them
		if n.parent == at.dir && n.name == at.name && n.state.Nlink > 0 {
			return ino
		}
	}
	return 0
}

// changesPerRound limits an undo log, which the hub may have to take back in one command.
const changesPerRound = 32 << 10

// limitBacklog makes the caller wait while its writer is too far ahead of the hub.
func (c *change) limitBacklog(ctx context.Context) error {
	s := c.s
	before := c.state()
	if c.UndoLog != 0 {
		if before.Changes < changesPerRound {
			return nil
		}
		return s.awaitPublished(ctx, s.closed.Round(c.writer()))
	}
	s.mu.Lock()
	window := s.deferrer.window
	s.mu.Unlock()
	if before.Bytes <= window.Bytes() {
		return nil
	}
	began := s.deps.Boot()
	if err := s.awaitPublished(ctx, window.Excess(s.closed.Pending(c.writer(), c.victim))); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deferrer.window = window.After(before.Bytes-c.state().Bytes, s.deps.Boot().Sub(began))
	return nil
}

// awaitTurn returns once the hub has what the change follows: the writer's deferred ops, and its closed files or promises of
// them. It returns Fenced if any of that was lost meanwhile.
func (c *change) awaitTurn(ctx context.Context) error {
	s := c.s
	s.mu.Lock()
	before := max(c.state().LastOp, s.deferred.lastFollower(c.victim))
	s.deferred.expedite(before)
	s.mu.Unlock()
	if c.UndoLog == 0 {
		if err := s.awaitPublished(ctx, s.closed.Pending(c.writer(), c.victim)); err != nil {
			return err
		}
	}
	if err := s.awaitDeferredUpTo(ctx, before); err != nil {
		return err
	}
	if c.UndoLog != 0 {
		if err := s.promiseOrPublish(ctx, c.Rule); err != nil {
			return err
		}
		s.closed.Follow(c.writer(), c.Follows, 0)
	}
	if err := s.commands.awaitLease(ctx); err != nil {
		return err
	}
	if _, err := s.session(ctx); err != nil {
		return err
	}
	if c.lostItsReason() {
		return fabric.Fenced
	}
	return nil
}

// runAtHub sends the change's op when its turn has come.
func (c *change) runAtHub(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	if c.inOrder {
		if err := c.awaitTurn(ctx); err != nil {
			return namespace.OpResult{}, err
		}
	}
	if c.UndoLog != 0 {
		return c.s.commands.runAtHub(ctx, op, c.who.From, &namespace.Ordered{Writer: c.UndoLog})
	}
	return c.s.commands.runAtHub(ctx, op, c.who.From)
}

// orderTruncation must come before a file is made shorter. A program overwrites a marker such as "latest" in that way.
func (v *view) orderTruncation(ctx context.Context, a *fabric.Attr) error {
	s := v.s
	if !s.ordered() || v.durableAtSpoke() && a.Size > fabric.MaxInline { // an undo log has no room for it
		return nil
	}
	c := v.newChange(a.Ino)
	s.mu.Lock()
	follows := c.state().Files > 0 || c.state().LastOp > max(s.deferred.done, s.deferred.lastOf[a.Ino])
	name := s.meta.inode(a.Ino).name
	s.mu.Unlock()
	if !follows || isSQLiteJournal(name) {
		return nil
	}
	if err := c.awaitTurn(ctx); err != nil || c.UndoLog == 0 {
		return err
	}
	return c.keepContent(ctx)
}

// keepContent adds the content of the change's victim to the undo log.
func (c *change) keepContent(ctx context.Context) error {
	s := c.s
	state, err := s.strict().loadInode(ctx, c.victim, true)
	if err != nil {
		return err
	}
	version, _ := s.versionWithAttr(c.victim, &state)
	if version.Size > fabric.MaxInline {
		return nil
	}
	op := &namespace.KeepContent{Writer: c.UndoLog, Ino: c.victim, Data: make([]byte, version.Size)}
	if err := s.content.Read(ctx, version, op.Data, 0, storage.Demand, nil); err != nil {
		return s.awaitPublished(ctx, s.closed.Pending(c.writer(), c.victim)) // then nothing will have to be undone
	}
	_, err = s.commands.sendOps(ctx, op) // if the hub refuses the op, it refuses the truncation too
	return err
}
