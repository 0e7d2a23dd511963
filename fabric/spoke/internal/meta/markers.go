package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// hasMarkerLocked reports whether the hub certainly has a marker for an inode.
func (c *Cache) hasMarkerLocked(ino fabric.Ino) bool {
	return c.markers.State(&c.sess.state.Markers, ino) == markers.Logged
}

// awaitMarkerLocked tries to get a marker logged; hasMarkerLocked tells whether it succeeded.
func (c *Cache) awaitMarkerLocked(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if c.hasMarkerLocked(ino) {
		return nil
	}
	if err := c.awaitOpsLocked(ctx, c.opsOfLocked(ino)); err != nil { // the hub may not have the inode yet
		return err
	}
	c.files.RequestMarker(ino, hold)
	isAnswered := func() bool { return c.markers.State(&c.sess.state.Markers, ino) != markers.Requested }
	return c.mu.Await(ctx, c.env, func() bool { return isAnswered() || c.changes.Refusal() != nil })
}

// Protect makes sure that no other node can change what some deferred ops and a file's writes rely on. It waits for the
// ops that no marker covers, and gets a marker for the file. ok is false if the writes must go to the hub instead.
func (c *Cache) Protect(ctx context.Context, ino fabric.Ino, ops oplog.Point, hold time.Duration) (ok bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ss := c.sess
	if err := c.awaitOpsLocked(ctx, c.ops.Unprotected(ops)); err != nil {
		return false, err
	}
	if c.files.Has(ino) {
		if err := c.awaitMarkerLocked(ctx, ino, hold); err != nil {
			return false, err
		}
		if !c.hasMarkerLocked(ino) || !c.files.IsMarkable(ino) {
			return false, nil
		}
		c.noteUseLocked(ino)
	}
	return ss.Ctx.Err() == nil && ss.hasLeaseLocked(), nil // without a lease the markers may be gone
}

// ClearMarkers clears the markers of everything that is published, before the session is closed.
func (c *Cache) ClearMarkers(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.changes.Refusal() == nil {
		outstanding := c.files.ClearIdleMarkers(c.sess.state, 0)
		if !outstanding {
			return nil
		}
		if err := c.mu.Wait(ctx, c.env); err != nil {
			return err
		}
	}
	return c.changes.Refusal()
}
