package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// The cache already reflects the deferred ops, so the hub is behind this node. Three rules hide that:
//   - A request to the hub waits for the ops before it, except for unrelated ones that wait for an upload.
//   - W is given back only after them, with the same exception.
//   - No op is deferred if it touches something that a command in flight may change.

// awaitDeferredLocked waits until the hub has the deferred ops up to seq.
func (c *Cache) awaitDeferredLocked(ctx context.Context, seq uint64) error {
	c.ops.Expedite(seq)
	err := c.mu.Await(ctx, c.env, func() bool { return c.ops.Done() >= seq || c.opsErr != nil })
	if err != nil || c.ops.Done() >= seq {
		return err
	}
	return c.opsErr
}

// AwaitAllOps waits until the hub has all ops that were deferred before the call.
func (c *Cache) AwaitAllOps(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.awaitDeferredLocked(ctx, c.ops.Tail())
}

// AwaitOps waits until the hub has the deferred ops up to seq.
func (c *Cache) AwaitOps(ctx context.Context, seq uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.awaitDeferredLocked(ctx, seq)
}

// AwaitJournaled waits until each deferred op up to seq is in the journal or at the hub.
func (c *Cache) AwaitJournaled(ctx context.Context, seq uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	safe := func() bool { return c.ops.Unjournaled() == 0 || c.ops.Unjournaled() > seq }
	if err := c.mu.Await(ctx, c.env, func() bool { return safe() || c.opsErr != nil }); err != nil || safe() {
		return err
	}
	return c.opsErr
}

// OpsBefore returns the newest deferred op that must reach the hub before a request about an inode.
func (c *Cache) OpsBefore(ino fabric.Ino) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ops.Before(ino)
}

// HurryOpsOf ends the lingering of an inode's deferred ops.
func (c *Cache) HurryOpsOf(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Expedite(c.ops.LastOf(ino))
}

// HurryForSync ends the lingering of the ops up to seq, so that they travel while a file is uploaded. It does not if the file's
// publish can go with them at once.
func (c *Cache) HurryForSync(ino fabric.Ino, seq uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.unpublished[ino]; n == nil || !n.file.Inline() || !c.mayStageLocked(ino) {
		c.ops.Expedite(seq)
	}
}

// HurryForChange ends the lingering of the ops that a writer's change must follow at the hub, and returns the newest. The change
// destroys the content of victim, which may be 0.
func (c *Cache) HurryForChange(who order.Writer, victim fabric.Ino) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	seq := max(c.closed.State(who, victim).LastOp, c.ops.LastFollower(victim))
	c.ops.Expedite(seq)
	return seq
}

// TruncationFollows reports whether a writer's truncation of a file must follow other files or deferred ops.
func (c *Cache) TruncationFollows(who order.Writer, ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.closed.State(who, ino)
	return !order.IsSQLiteJournal(c.table.inode(ino).name) && (st.Files > 0 || st.LastOp > max(c.ops.Done(), c.ops.LastOf(ino)))
}

// followedFileLocked returns the write state of a file that a change follows, or nil if it has no unpublished writes.
func (c *Cache) followedFileLocked(ino fabric.Ino) *dirty.File {
	if n := c.unpublished[ino]; n != nil {
		return n.file
	}
	return c.unloaded[ino]
}

// Follow records that a change waits for some versions. It returns the files that the caller must flush for as long as they are
// StillFollowed.
func (c *Cache) Follow(versions []order.Version) []*dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.followLocked(versions)
}

func (c *Cache) followLocked(versions []order.Version) (start []*dirty.File) {
	for _, v := range versions {
		if n := c.unpublished[v.Ino]; n != nil && n.file.Follow(v) {
			start = append(start, n.file)
		}
	}
	return start
}

// BytesBefore returns how much is left to send before the hub has the deferred ops up to seq.
func (c *Cache) BytesBefore(seq uint64) (left int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.ops.Ops()[:seq-min(seq, c.ops.Done())] {
		left += int64(p.Bytes)
		for _, v := range p.Rule.Follows {
			if n := c.unpublished[v.Ino]; n != nil && p.Rule.Waits() {
				left += n.file.BytesLeft()
			}
		}
	}
	return left
}

// skipFromLocked has the hub skip the queued ops from seq on, and fails the calls that are waiting to follow them.
func (c *Cache) skipFromLocked(seq uint64) {
	if seq != 0 && c.ops.SkipFrom(seq) {
		c.closed.LoseOps(seq)
	}
}

func (c *Cache) inheritOpsLocked() { c.skipFromLocked(c.ops.Inherit(c.sess.Tag(), c.sess.History)) }

// LoseFile stops the changes that follow a file, because its writes will not be published in their place.
func (c *Cache) LoseFile(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loseFileLocked(ino)
}

func (c *Cache) loseFileLocked(ino fabric.Ino) {
	c.closed.LoseFile(ino)
	c.skipFromLocked(c.ops.FirstFollower(ino))
}

// FirstSkipped is oplog.Queue.FirstSkipped.
func (c *Cache) FirstSkipped(leaving int) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ops.FirstSkipped(leaving)
}
