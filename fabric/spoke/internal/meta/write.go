package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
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

// FileState is what the node knows of a file at one moment, with or without a right.
type FileState struct {
	Dirty *dirty.File     // nil unless it has unpublished writes
	Size  int64           // with those writes
	AtHub namespace.Inode // as the hub last reported it
	// IsCurrent means that a right has covered AtHub since.
	IsCurrent     bool
	IsOpen        bool
	MayHaveMarker bool
}

// FileState returns what the node knows of a file now.
func (c *Cache) FileState(ino fabric.Ino) FileState {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := FileState{MayHaveMarker: c.markers.MayHave(ino)}
	n := c.names.Known(ino)
	if n == nil {
		return s
	}
	s.AtHub = *n.State()
	s.Size = s.AtHub.Size
	s.IsCurrent = n.IsValid()
	s.IsOpen = n.Opens > 0
	if n.IsDirty() {
		s.Dirty = n.File
		s.Size = c.names.AttrOf(n).Size
	}
	return s
}

// IsNamedAndDirty reports whether a file has a name and unpublished writes.
func (s *FileState) IsNamedAndDirty() bool { return s.Dirty != nil && s.AtHub.Nlink > 0 }

// DirtyFiles returns the files with unpublished writes, in any order.
func (c *Cache) DirtyFiles() []*dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.All()
}

// Writable returns a file's write state and its attributes at the hub, if the node holds W and may use it now. Otherwise f is nil.
// The first such call creates the write state.
func (c *Cache) Writable(ino fabric.Ino) (f *dirty.File, a fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.files.HoldsW(ino) || c.files.WritersWait(ino) {
		return nil, a
	}
	n := c.names.Ensure(ino)
	return c.files.Ensure(n), n.State().Attr
}

// AwaitWritable waits while something other than the lack of W keeps a file from being Writable. If it returns false, the caller
// must ask the hub for W.
func (c *Cache) AwaitWritable(ctx context.Context, ino fabric.Ino) (tryAgain bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.files.WritersWait(ino) {
		return c.files.HoldsW(ino), nil // the obstacle may have gone since the caller has looked
	}
	isHopeless := func() bool { return c.changes.Refusal() != nil && c.files.UnjournaledOp(ino) != nil }
	err = c.mu.Await(ctx, c.env, func() bool { return !c.files.WritersWait(ino) || isHopeless() })
	if err == nil && isHopeless() {
		err = c.changes.Refusal()
	}
	return true, err
}

// Write is a change of a file's content that the node may make.
type Write struct {
	pending.WriteBasis
	File *dirty.File

	c *Cache
}

// BeginWrite reports whether a file that was Writable may still be changed. The caller holds f.Writing, and W stays until it
// releases that: a recall stops W and then waits for f.Writing, so it cannot miss a write.
func (c *Cache) BeginWrite(f *dirty.File, uid uint32, j *jobs.Job) (w Write, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	basis, ok := c.files.BeginWrite(f, uid, j)
	return Write{basis, f, c}, ok
}

// Finish applies the change once the journal has it, and returns the new attributes. due means that the file should be flushed now.
// The caller must write the file's note.
func (w *Write) Finish(change *dirty.Write) (after fabric.Attr, due bool) {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	return w.c.files.FinishWrite(w.File, change)
}

// CloseVersion is pending.Files.Close.
func (c *Cache) CloseVersion(who order.Writer, ino fabric.Ino, window int64) (first []order.Version) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Close(who, ino, window)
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
