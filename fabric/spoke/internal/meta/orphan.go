package meta

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Orphan is an unlinked inode that the hub keeps for this node, which no longer needs it. The caller must free its records, unpin
// it at the hub, and call Unpinned.
type Orphan struct {
	Ino fabric.Ino
	Removed

	c *Cache
}

// Removed is the records of a file that nobody can read any more.
type Removed struct {
	dirty.Discarded
	// After, if not nil, is the op that has removed the file. Until the journal or the hub has it, a crash would bring the name back.
	After oplog.Point
}

// ForgetOrphan drops the state of a pinned orphan. It returns nil for any other inode, and for one that is open, or waits for Replace
// or for its upload.
func (c *Cache) ForgetOrphan(ino fabric.Ino) *Orphan {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.forgetOrphanLocked(ino)
}

func (c *Cache) forgetOrphanLocked(ino fabric.Ino) *Orphan {
	n := c.names.Known(ino)
	if ino == 0 || n == nil || n.Pin != names.PinnedOrphan {
		return nil
	}
	if n.Opens > 0 || c.closed.Keeps(ino) {
		return nil
	}
	if n.IsDirty() && n.ReadElsewhere { // that node must see the last writes, also without a name
		c.closed.ReleaseLater(ino)
		return nil
	}
	n.Pin = names.NotPinned
	n.Invalidate() // later requests must ask the hub
	c.inflight.closes.Add(ino, 1)
	return &Orphan{Ino: ino, Removed: Removed{c.files.DiscardGone(n), c.files.UnjournaledOp(ino)}, c: c}
}

// GiveUpTmpfile makes a file that was created without a name an ordinary orphan, and then is ForgetOrphan. It fails for any other
// inode.
func (c *Cache) GiveUpTmpfile(ino fabric.Ino) (*Orphan, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n == nil || n.Pin != names.PinnedTmpfile {
		return nil, fabric.Invalid
	}
	n.Pin = names.PinnedOrphan
	return c.forgetOrphanLocked(ino), nil
}

// Unpinned records that the hub has the unpin, or never will.
func (o *Orphan) Unpinned() {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.closes.Add(o.Ino, -1)
	c.mu.Broadcast()
	c.names.Known(o.Ino).Invalidate() // it may have been cached again while the command was in flight
	c.names.DropIfDeleted(o.Ino)
}

// AwaitUnpinned returns once the hub has the unpins and closes that are in flight now.
func (c *Cache) AwaitUnpinned(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	inFlight := slices.Collect(maps.Keys(c.inflight.closes))
	return c.mu.Await(ctx, c.env, func() bool {
		return !slices.ContainsFunc(inFlight, func(ino fabric.Ino) bool { return c.inflight.closes[ino] > 0 })
	})
}
