package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// The cache already reflects the deferred ops, so the hub is behind this node. Three rules hide that:
//   - A request to the hub waits for the ops before it, except for unrelated ones that wait for an upload.
//   - W is given back only after them, with the same exception.
//   - No op is deferred if it touches something that a command in flight may change.

// awaitOpsLocked waits until the hub has some deferred ops.
func (c *Cache) awaitOpsLocked(ctx context.Context, ops oplog.Point) error {
	c.ops.Expedite(ops)
	err := c.mu.Await(ctx, c.env, func() bool { return c.ops.Reached(ops) || c.changes.Refusal() != nil })
	if err != nil || c.ops.Reached(ops) {
		return err
	}
	return c.changes.Refusal()
}

// opsOfLocked returns the point after an inode's deferred ops.
func (c *Cache) opsOfLocked(ino fabric.Ino) oplog.Point { return oplog.Point{}.With(c.ops.LastOf(ino)) }

// AwaitAllOps waits until the hub has all ops that were deferred before the call.
func (c *Cache) AwaitAllOps(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.awaitOpsLocked(ctx, c.ops.All())
}

// AwaitOpsUnderLocks is AwaitAllOps for the ops that a lock covers.
func (c *Cache) AwaitOpsUnderLocks(ctx context.Context, cover locktable.Cover) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.awaitOpsLocked(ctx, c.ops.UnderLocks(cover.Includes))
}

// AwaitOps waits until the hub has some deferred ops.
func (c *Cache) AwaitOps(ctx context.Context, ops oplog.Point) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.awaitOpsLocked(ctx, ops)
}

// AwaitJournaled waits until each op up to a point is in the journal or at the hub.
func (c *Cache) AwaitJournaled(ctx context.Context, ops oplog.Point) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	safe := func() bool { return !slices.Contains(ops, c.ops.Unjournaled()) }
	err := c.mu.Await(ctx, c.env, func() bool { return safe() || c.changes.Refusal() != nil })
	if err != nil || safe() {
		return err
	}
	return c.changes.Refusal()
}

// OpsBefore returns the deferred ops that must reach the hub before a request about an inode.
func (c *Cache) OpsBefore(ino fabric.Ino) oplog.Point {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ops.Before(ino)
}

// HurryOpsOf ends the lingering of an inode's deferred ops.
func (c *Cache) HurryOpsOf(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Expedite(c.opsOfLocked(ino))
}

// HurryForSync ends the lingering of some ops, so that they travel while a file is uploaded. It does not if the file's
// publish can go with them at once.
func (c *Cache) HurryForSync(ino fabric.Ino, ops oplog.Point) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.files.IsReadyForBatch(ino) {
		c.ops.Expedite(ops)
	}
}

// Follow records that a change waits for some versions. It returns the files that the caller must flush, as dirty.File.Follow
// describes.
func (c *Cache) Follow(versions []order.Version) []*dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Follow(versions)
}
