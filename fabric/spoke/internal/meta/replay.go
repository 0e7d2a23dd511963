package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Replay is the recovery of what an earlier process has left in the journal. Its methods are called in their order.
type Replay struct {
	Loaded []order.Version // the versions that the recovered ops wait for
	Flush  []*dirty.File   // their files, as from Follow

	c *Cache
}

// BeginReplay queues the deferred ops of an earlier process. files has its unpublished writes.
func (c *Cache) BeginReplay(ops []oplog.Op, files map[fabric.Ino]*dirty.Recovered) *Replay {
	c.mu.Lock()
	defer c.mu.Unlock()
	loaded := c.changes.RecoverOps(ops, files)
	return &Replay{Loaded: loaded, Flush: c.files.Follow(loaded), c: c}
}

// AwaitOps returns once the hub has the recovered ops.
func (r *Replay) AwaitOps(ctx context.Context) error {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.awaitOpsLocked(ctx, c.ops.All()); err != nil {
		return err
	}
	c.files.ForgetUnloaded()
	return nil
}

// LeaveToBackground is pending.Changes.LeaveToBackground.
func (r *Replay) LeaveToBackground(files map[fabric.Ino]*dirty.Recovered, hasBase func(*dirty.Recovered) bool) ([]fabric.Ino, bool) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	return r.c.changes.LeaveToBackground(files, r.Loaded, hasBase)
}

// KeepMarkers records that the hub may have markers for files whose writes are yet to be loaded.
func (r *Replay) KeepMarkers(inos []fabric.Ino) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.markers.Recover(inos)
}

// OwnedFile returns the write state of an inode under W, or nil.
func (r *Replay) OwnedFile(ino fabric.Ino) *dirty.File {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if !n.IsValid() || !c.names.Valid(ino, rights.W) {
		return nil
	}
	return c.files.Ensure(n)
}

// FileToPark returns a new write state over an inode on which the node cannot get W.
func (r *Replay) FileToPark(ino fabric.Ino, state *namespace.Inode) *dirty.File {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.StoreUnheld(ino, state)
	n.File = nil
	return c.files.Ensure(n)
}

// Load makes recovered writes the unpublished ones of a file. The caller holds f.Flush.
func (r *Replay) Load(f *dirty.File, u *dirty.Recovered) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.files.Load(f, u)
}

// EndFile records that Load will not be called for a file.
func (r *Replay) EndFile(ino fabric.Ino) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.files.EndReplay(ino)
}

// End records that the node begins to serve.
func (r *Replay) End() {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.changes.BeginServing()
}

// ConfirmBase records that the hub has a dirty file's base in its present history. The caller must write the file's note.
func (c *Cache) ConfirmBase(f *dirty.File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.PrepareNote(f)
}
