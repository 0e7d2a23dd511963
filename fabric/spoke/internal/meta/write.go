package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// File returns an inode's write state, or nil if it has not been written here.
func (c *Cache) File(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); n != nil {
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

// DirtyFiles returns the files with unpublished writes, in any order.
func (c *Cache) DirtyFiles() []*dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.All()
}

// Writable returns a file's write state and its attributes at the hub, if the node holds W and may use it now. Otherwise f is nil.
func (c *Cache) Writable(ino fabric.Ino) (f *dirty.File, a fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n == nil || !n.IsValid() || n.State().Partial || !c.names.Valid(ino, rights.W) || c.files.WritersWait(ino) {
		return nil, a
	}
	c.names.Touch(n)
	return c.files.Ensure(n), n.State().Attr
}

// AwaitWritable waits while something other than the lack of W keeps a file from being Writable. If it returns false, the caller
// must ask the hub for W.
func (c *Cache) AwaitWritable(ctx context.Context, ino fabric.Ino) (waited bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.files.WritersWait(ino) {
		n := c.names.Known(ino) // the obstacle may have gone since the caller has looked
		return n != nil && n.IsValid() && !n.State().Partial && c.names.Valid(ino, rights.W), nil
	}
	refused := func() bool { return c.changes.Refusal() != nil && c.files.UnjournaledOp(ino) != nil }
	err = c.mu.Await(ctx, c.env, func() bool { return !c.files.WritersWait(ino) || refused() })
	if err == nil && refused() {
		err = c.changes.Refusal()
	}
	return true, err
}

// BeginWrite reports whether a file that was Writable may still be changed. The caller holds f.Writing, and W stays until it
// releases that: a recall stops W and then waits for f.Writing, so it cannot miss a write.
func (c *Cache) BeginWrite(f *dirty.File) (b pending.WriteBasis, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.BeginWrite(f)
}

// FinishWrite applies a change that BeginWrite has allowed, and returns the new attributes. due means that the file should be
// flushed now. The caller must write the file's note.
func (c *Cache) FinishWrite(f *dirty.File, w *dirty.Write) (after fabric.Attr, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.FinishWrite(f, w)
}

// NamedDirtyFile returns the write state of a file that has unpublished writes and a name, or nil.
func (c *Cache) NamedDirtyFile(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); c.files.Has(ino) && n.State().Nlink > 0 {
		return n.File
	}
	return nil
}

// TakeConflict reports whether a deferred op in a directory may have been parked or skipped since the last call.
func (c *Cache) TakeConflict(dir fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(dir)
	if n == nil || !n.Conflict {
		return false
	}
	n.Conflict = false
	return true
}
