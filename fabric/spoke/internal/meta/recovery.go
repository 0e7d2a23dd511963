package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// RecoverOps queues the deferred ops of an earlier process. files has its unpublished writes. The hub may not have the inodes of
// the files that the ops follow. So the node takes their state from the journal alone, and the hub compares their versions, as it
// does after a lost session.
//
// It returns the versions that the ops wait for, and the files to flush as for Follow. OpsRecovered must follow.
func (c *Cache) RecoverOps(ops []oplog.Op, files map[fabric.Ino]*dirty.Recovered) (loaded []order.Version, flush []*dirty.File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	loaded = c.changes.RecoverOps(ops, files)
	return loaded, c.files.Follow(loaded)
}

// OpsRecovered records that the hub has the ops of RecoverOps.
func (c *Cache) OpsRecovered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.ForgetUnloaded()
}

// RecoverMarkers records that the hub may have markers of an earlier process, for files whose writes are yet to be loaded.
func (c *Cache) RecoverMarkers(inos []fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.markers.Recover(inos)
}

// DropRecovered records that the recovered writes to a file will never be loaded.
func (c *Cache) DropRecovered(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.EndReplay(ino)
}

// LoadRecovered makes recovered writes the unpublished ones of a file. The caller holds f.Flush.
func (c *Cache) LoadRecovered(f *dirty.File, u *dirty.Recovered) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.Load(f, u)
}

// OwnedFile returns the write state of an inode under W, or nil.
func (c *Cache) OwnedFile(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); n != nil && n.IsValid() && c.names.Valid(ino, rights.W) {
		return c.files.Ensure(n)
	}
	return nil
}

// FileToPark returns a new write state over an inode on which the node cannot get W.
func (c *Cache) FileToPark(ino fabric.Ino, state *namespace.Inode) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.StoreUnheld(ino, state)
	n.File = nil
	return c.files.Ensure(n)
}

// HubState returns an inode as the hub last reported it, and whether a right has covered that since.
func (c *Cache) HubState(ino fabric.Ino) (state namespace.Inode, valid bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); n != nil {
		return *n.State(), n.IsValid()
	}
	return state, false
}

// ConfirmBase records that the hub has a dirty file's base in its present history. The caller must write the file's note.
func (c *Cache) ConfirmBase(f *dirty.File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.PrepareNote(f)
}

// MustPark reports whether another node may have changed a dirty file, or have had its lock. With a marker it reports false,
// because the flush then asks the hub whether others could use the file.
func (c *Cache) MustPark(f *dirty.File) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.MustPark(f)
}
