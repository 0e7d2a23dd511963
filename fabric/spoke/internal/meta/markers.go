package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Under durable=spoke, Sync returns from the journal if the hub has logged a dirty marker, which keeps other nodes from
// the inode even if the session is lost. Without a marker, Sync waits for the hub. A marker is cleared only when everything of
// its inode is published, and the node keeps W until then. Batches carry the changes. See "Dirty markers" in
// docs/design/coherence.md.

// hasMarkerLocked reports whether the hub certainly has a marker for an inode.
func (c *Cache) hasMarkerLocked(ino fabric.Ino) bool {
	return c.markers.State(&c.sess.markers, ino) == markers.Logged
}

// hasPendingLocked reports whether an inode has deferred ops or a dirty marker, in which case the node must keep W.
func (c *Cache) hasPendingLocked(ino fabric.Ino) bool {
	return c.ops.LastOf(ino) != 0 || c.markers.MayHave(ino)
}

// markableLocked reports whether an inode is under W and its dirty data will be published rather than parked.
func (c *Cache) markableLocked(ino fabric.Ino) bool {
	n := c.table.Known(ino)
	if n == nil || !n.IsValid() || n.State().Partial || !c.table.IsExclusive(ino) {
		return false
	}
	return n.File == nil || !n.File.PublishingWithoutW() && n.File.WillBePublished(c.standingLocked(c.sess, n.File))
}

// awaitMarkerLocked tries to get a marker logged; hasMarkerLocked tells whether it succeeded.
func (c *Cache) awaitMarkerLocked(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if c.hasMarkerLocked(ino) {
		return nil
	}
	if err := c.awaitDeferredLocked(ctx, c.opsOfLocked(ino)); err != nil { // the hub may not have the inode yet
		return err
	}
	ss := c.sess
	if c.markers.State(&ss.markers, ino) == markers.Unknown && c.markers.HasRoom() && c.markableLocked(ino) {
		c.markers.Request(&ss.markers, ino, hold, c.env.Now())
		c.ops.Wake()
	}
	return c.mu.Await(ctx, c.env, func() bool { return c.markers.State(&c.sess.markers, ino) != markers.Requested || c.opsErr != nil })
}

// Protect makes sure that no other node can change what some deferred ops and a file's writes rely on. It waits for the
// ops that no marker covers, and gets a marker for the file. ok is false if the writes must go to the hub instead.
func (c *Cache) Protect(ctx context.Context, ino fabric.Ino, ops oplog.Point, hold time.Duration) (ok bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ss := c.sess
	if err := c.awaitDeferredLocked(ctx, c.ops.Unprotected(ops)); err != nil {
		return false, err
	}
	if c.unpublished[ino] != nil {
		if err := c.awaitMarkerLocked(ctx, ino, hold); err != nil || !c.hasMarkerLocked(ino) || !c.markableLocked(ino) {
			return false, err
		}
		c.noteUseLocked(ino, c.env.Now())
	}
	return ss.Ctx.Err() == nil && c.env.Now() < ss.names.Rights.Until(), nil // without a lease the markers may be gone
}

// MayHaveMarker reports whether the hub may have this node's marker for an inode.
func (c *Cache) MayHaveMarker(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.markers.MayHave(ino)
}

// clearMarkerLocked starts to clear an inode's marker if everything is published. It reports whether a reply about the
// marker is outstanding.
func (c *Cache) clearMarkerLocked(ss *Session, ino fabric.Ino) bool {
	isPublished := c.unpublished[ino] == nil && c.ops.LastOf(ino) == 0 && !c.markers.IsReplaying(ino)
	if !c.markers.MayHave(ino) || ss != c.sess || !isPublished {
		return false
	}
	if !c.markers.IsChanging(&ss.markers, ino) {
		c.markers.Clear(&ss.markers, ino)
		c.ops.Wake()
	}
	return true
}

// clearIdleMarkersLocked calls clearMarkerLocked for idle markers, and for those of earlier sessions, whose inodes the
// hub is holding.
func (c *Cache) clearIdleMarkersLocked(ss *Session, idle time.Duration) (waits bool) {
	for _, ino := range c.markers.Idle(&ss.markers, c.env.Now(), idle) {
		waits = c.clearMarkerLocked(ss, ino) || waits
	}
	return waits
}

// ClearMarkers clears the markers of everything that is published, before the session is closed.
func (c *Cache) ClearMarkers(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.mu.Await(ctx, c.env, func() bool { return c.opsErr != nil || !c.clearIdleMarkersLocked(c.sess, 0) }); err != nil {
		return err
	}
	return c.opsErr
}

// NeedsJournalSync reports whether ops set or clear a marker, or change a marked file. A replay applies a marked file's journal
// over whatever the hub has, so the hub must never be ahead of the journal or its copy.
func (c *Cache) NeedsJournalSync(ops []namespace.Op) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.markers.NeedJournalSync(ops)
}
