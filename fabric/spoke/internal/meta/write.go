package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// File returns an inode's write state, or nil if it has not been written here.
func (c *Cache) File(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.table.Known(ino); n != nil {
		return n.File
	}
	return nil
}

// DirtyFile is File, and also returns nil if the file has no unpublished writes.
func (c *Cache) DirtyFile(ino fabric.Ino) *dirty.File {
	if f := c.File(ino); f != nil && !f.Clean() {
		return f
	}
	return nil
}

// IsUnpublished reports whether a file has unpublished writes that the hub is still to get.
func (c *Cache) IsUnpublished(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unpublished[ino] != nil
}

// DirtyFiles returns the files with unpublished writes, in any order.
func (c *Cache) DirtyFiles() []*dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]*dirty.File, 0, len(c.unpublished))
	for _, n := range c.unpublished {
		all = append(all, n.File)
	}
	return all
}

// fileLocked returns an inode's write state, and creates it if there is none.
func (c *Cache) fileLocked(n *names.Inode) *dirty.File {
	if n.File == nil {
		n.File = dirty.New(n.Ino, n.State(), int64(c.cfg.UploadBatch))
	}
	return n.File
}

// Writable returns a file's write state and its attributes at the hub, if the node holds W and may use it now. Otherwise f is nil.
func (c *Cache) Writable(ino fabric.Ino) (f *dirty.File, a fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(ino)
	if n == nil || !n.IsValid() || n.State().Partial || !c.table.Valid(ino, rights.W) || c.writersWaitLocked(ino) {
		return nil, a
	}
	c.table.Touch(n)
	return c.fileLocked(n), n.State().Attr
}

// writersWaitLocked reports whether an inode is being recalled or parked, or has a deferred op that the journal lacks.
func (c *Cache) writersWaitLocked(ino fabric.Ino) bool {
	n := c.table.Known(ino)
	return c.sess.names.Rights.Recalled(ino) || n != nil && n.File.Parking() || c.hasUnjournaledOpLocked(ino)
}

// UnjournaledOp returns the deferred op on an inode that the journal lacks, or nil.
func (c *Cache) UnjournaledOp(ino fabric.Ino) oplog.Point {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.hasUnjournaledOpLocked(ino) {
		return nil
	}
	return oplog.Point{c.ops.Unjournaled()}
}

func (c *Cache) hasUnjournaledOpLocked(ino fabric.Ino) bool {
	seq := c.ops.Unjournaled()
	return seq != 0 && c.ops.LastOf(ino) == seq
}

// AwaitWritable waits while something other than the lack of W keeps a file from being Writable. If it returns false, the caller
// must ask the hub for W.
func (c *Cache) AwaitWritable(ctx context.Context, ino fabric.Ino) (waited bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writersWaitLocked(ino) {
		n := c.table.Known(ino) // the obstacle may have gone since the caller has looked
		return n != nil && n.IsValid() && !n.State().Partial && c.table.Valid(ino, rights.W), nil
	}
	refused := func() bool { return c.opsErr != nil && c.hasUnjournaledOpLocked(ino) }
	err = c.mu.Await(ctx, c.env, func() bool { return !c.writersWaitLocked(ino) || refused() })
	if err == nil && refused() {
		err = c.opsErr
	}
	return true, err
}

// WriteBasis is what a new change of a file builds on.
type WriteBasis struct {
	Attr     fabric.Attr // with the unpublished changes
	Iver     uint64      // at the hub
	Now      fabric.Time // later than the file's last change
	LockedIn uint32      // as in journal.Record
}

// BeginWrite reports whether a file that was Writable may still be changed. The caller holds f.Writing, and W stays until it
// releases that: a recall stops W and then waits for f.Writing, so it cannot miss a write.
func (c *Cache) BeginWrite(f *dirty.File) (b WriteBasis, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(f.Ino)
	if n == nil || n.File != f || !n.IsValid() || !c.table.Valid(f.Ino, rights.W) || f.Parking() || c.hasUnjournaledOpLocked(f.Ino) {
		return b, false
	}
	b = WriteBasis{Attr: n.State().Attr, Iver: n.State().Iver, LockedIn: c.lockTagLocked()}
	f.OverlayAttr(&b.Attr)
	b.Now = max(c.clock.next(), b.Attr.Ctime+1)
	return b, true
}

// lockTagLocked returns the journal.Record.LockedIn of a change that is made now.
func (c *Cache) lockTagLocked() uint32 {
	if c.locks.Table().Guarding() {
		return c.sess.Tag()
	}
	return 0
}

// FinishWrite applies a change that BeginWrite has allowed, and returns the new attributes. due means that the file should be
// flushed now. The caller must write the file's note.
func (c *Cache) FinishWrite(f *dirty.File, w *dirty.Write) (after fabric.Attr, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(f.Ino) // f.Writing keeps it from being evicted
	first, due := f.Add(w, c.env.Now())
	if first {
		c.prepareNoteLocked(f)
	}
	c.unpublished[f.Ino] = n
	after = n.State().Attr
	f.OverlayAttr(&after)
	return after, due
}

// identifyLocked brings a file's identity up to date, and returns it.
func (c *Cache) identifyLocked(f *dirty.File) dirty.Identity {
	id := dirty.Identity{Path: c.table.LastPath(f.Ino)}
	if n := c.table.Known(f.Ino); n != nil && n.IsValid() {
		id.Access = dirty.Access{UID: n.State().UID, GID: n.State().GID, Mode: n.State().Mode}
	}
	return f.Identify(id)
}

func (c *Cache) prepareNoteLocked(f *dirty.File) {
	c.identifyLocked(f)
	f.PrepareNote(c.env.History.Load())
}

// Cloned records that the hub has replaced a file's content.
func (c *Cache) Cloned(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.ForgetContent(ino)
}

// NamedDirtyFile returns the write state of a file that has unpublished writes and a name, or nil.
func (c *Cache) NamedDirtyFile(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.unpublished[ino]; n != nil && n.State().Nlink > 0 {
		return n.File
	}
	return nil
}

// TakeConflict reports whether a deferred op in a directory may have been parked or skipped since the last call.
func (c *Cache) TakeConflict(dir fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(dir)
	if n == nil || !n.Conflict {
		return false
	}
	n.Conflict = false
	return true
}

// TakeParks reports whether a file's writes have been parked more often than *seen says, and updates that.
func (c *Cache) TakeParks(ino fabric.Ino, seen *uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := *seen
	*seen = c.table.Ensure(ino).Parks
	return *seen != before
}
