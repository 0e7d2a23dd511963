package meta

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/prefetch"
)

// The hub keeps an unlinked inode alive while a session has it open. See "Unlinked open files" in docs/design/coherence.md.

// CountOpen adds d to an inode's open count, and reports whether it can be read without the hub.
func (c *Cache) CountOpen(ino fabric.Ino, d int) (cached bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(ino)
	n.Opens += d
	return c.names.IsReadable(n)
}

// NoteOpened records a successful open. It reports false for an unlinked file that only other nodes have pinned, since
// that may vanish with their last close.
func (c *Cache) NoteOpened(a *fabric.Attr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(a.Ino)
	n.Opened = n.Opened || n.Pin != names.NotPinned || a.Nlink > 0
	return n.Opened
}

// AwaitOpensAllowed waits while a report that the inode is closed is in flight. Otherwise the hub could grant a new
// open and then process the older report.
func (c *Cache) AwaitOpensAllowed(ctx context.Context, ino fabric.Ino) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.inflight.closes[ino] == 0 })
}

// FinishOpen fills in where the file of an access lies. It returns how often writes to the file have been parked, and the wait of
// the lookup that has led to the open, if any. began is when the open began.
func (c *Cache) FinishOpen(a *prefetch.Access, began fabric.Instant) (parks uint64, wait *names.OpenWait) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(a.Ino)
	c.names.Describe(n, a)
	return n.Parks, n.TakeLookupWait(began)
}

// Closing is what must follow a close.
type Closing struct {
	Last  bool // the file is no longer open here
	Flush bool // it has unpublished writes that may leave now
	// ReportIn, if not nil, is the session in which an ack has reported the file as open. The hub must be told of the close, and
	// CloseReported must follow.
	ReportIn *Session
}

// Close counts the close of a file.
func (c *Cache) Close(ino fabric.Ino) (cl Closing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(ino)
	n.Opens--
	cl.Flush = n.File != nil && n.File.Hurry() && c.ops.LastOf(ino) == 0 // otherwise the flush starts once the hub has the name
	if cl.Last = n.Opens == 0; !cl.Last {
		return cl
	}
	switch right, _ := c.sess.rights.Right(ino); {
	case !n.OpenReported:
	case right == 0 || !n.IsValid():
		c.inflight.closes.Add(ino, 1)
		cl.ReportIn = c.sess
	case n.State().Nlink == 0: // the next ack will report the close
		n.PinOrphan()
	}
	n.OpenReported = false
	n.Opened = false
	return cl
}

// CloseReported lets opens of a file go on.
func (c *Cache) CloseReported(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.closes.Add(ino, -1)
	c.mu.Broadcast()
}

// PinIfClosed is PinOrphan, unless the file has been opened again.
func (c *Cache) PinIfClosed(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Ensure(ino); n.Opens == 0 {
		n.PinOrphan()
	}
}

// GiveUpTmpfile makes a file that was created without a name an ordinary orphan. It reports false for any other inode.
func (c *Cache) GiveUpTmpfile(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n == nil || n.Pin != names.PinnedTmpfile {
		return false
	}
	n.Pin = names.PinnedOrphan
	return true
}

// ForgetOrphan drops the state of a pinned orphan, unless it is open, or waits for Replace or for its upload. If ok is true, the
// caller must free the records, unpin the inode at the hub, and call Unpinned.
func (c *Cache) ForgetOrphan(ino fabric.Ino) (records dirty.Discarded, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if ino == 0 || n == nil || n.Pin != names.PinnedOrphan || n.Opens > 0 || c.closed.Keeps(ino) {
		return records, false
	}
	n.Pin = names.NotPinned
	n.Invalidate() // later requests must ask the hub
	c.inflight.closes.Add(ino, 1)
	return c.files.DiscardGone(n), true
}

// Unpinned ends what ForgetOrphan has begun.
func (c *Cache) Unpinned(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.closes.Add(ino, -1)
	c.mu.Broadcast()
	if n := c.names.Known(ino); n != nil {
		n.Invalidate() // it may have been cached again while the command was in flight
		c.names.DropIfDeleted(ino)
	}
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
