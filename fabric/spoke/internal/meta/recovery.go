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
	for _, p := range ops {
		c.ops.Recover(p)
	}
	c.inheritOpsLocked()
	for p := range c.ops.From(0) {
		for _, v := range p.Rule.Follows {
			u := files[v.Ino]
			if p.Skip || u == nil || c.unpublished[v.Ino] != nil || u.Records[0].Seq > v.Seq {
				continue
			}
			f := dirty.FromJournal(u, int64(c.cfg.UploadBatch), c.env.Now())
			if !p.Rule.Waits() {
				c.unloaded[v.Ino] = f
				continue
			}
			n := c.table.Ensure(v.Ino)
			n.File = f
			c.unpublished[v.Ino] = n
			delete(c.unloaded, v.Ino)
			loaded = append(loaded, order.Version{Ino: v.Ino, Seq: u.Records[len(u.Records)-1].Seq})
		}
	}
	return loaded, c.followLocked(loaded)
}

// OpsRecovered records that the hub has the ops of RecoverOps.
func (c *Cache) OpsRecovered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.unloaded)
}

// RecoverMarkers records that the hub may have markers of an earlier process, for files whose writes are yet to be loaded.
func (c *Cache) RecoverMarkers(inos []fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.markers.Recover(inos)
}

// endReplayLocked allows a marker of an earlier process to be cleared once its file is clean.
func (c *Cache) endReplayLocked(ino fabric.Ino) {
	if c.markers.MayHave(ino) {
		c.markers.EndReplay(ino)
		c.ops.Wake()
	}
}

// DropRecovered records that the recovered writes to a file will never be loaded.
func (c *Cache) DropRecovered(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endReplayLocked(ino)
}

// LoadRecovered makes recovered writes the unpublished ones of a file. The caller holds f.Flush.
func (c *Cache) LoadRecovered(f *dirty.File, u *dirty.Recovered) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.BeginReplay(u, c.env.Now())
	n := c.table.Ensure(f.Ino)
	n.File = f
	c.unpublished[f.Ino] = n
	c.endReplayLocked(f.Ino)
}

// OwnedFile returns the write state of an inode under W, or nil.
func (c *Cache) OwnedFile(ino fabric.Ino) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.table.Known(ino); n != nil && n.IsValid() && c.table.Valid(ino, rights.W) {
		return c.fileLocked(n)
	}
	return nil
}

// FileToPark returns a new write state over an inode on which the node cannot get W.
func (c *Cache) FileToPark(ino fabric.Ino, state *namespace.Inode) *dirty.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.StoreUnheld(ino, state)
	n.File = nil
	return c.fileLocked(n)
}

// HubState returns an inode as the hub last reported it, and whether a right has covered that since.
func (c *Cache) HubState(ino fabric.Ino) (state namespace.Inode, valid bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.table.Known(ino); n != nil {
		return *n.State(), n.IsValid()
	}
	return state, false
}

// ConfirmBase records that the hub has a dirty file's base in its present history. The caller must write the file's note.
func (c *Cache) ConfirmBase(f *dirty.File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.prepareNoteLocked(f)
}

// MustPark reports whether another node may have changed a dirty file, or have had its lock. With a marker it reports false,
// because the flush then asks the hub whether others could use the file.
func (c *Cache) MustPark(f *dirty.File) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.markers.MayHave(f.Ino) && f.InDoubt(c.standingLocked(c.sess, f))
}

// NoteRestore records that the hub has begun a new history. The versions of cached inodes are dropped, since they would outrank
// the hub's and so bring back content that it has lost. Dirty files are not flushed until they are reconciled.
func (c *Cache) NoteRestore(restored namespace.Info) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restored = true
	c.closed.LoseOps(0, 0)
	c.table.ForgetVersions()
	for _, n := range c.unpublished {
		n.File.NoteRestore()
	}
	if !restored.ReadOnly {
		c.markers.BeginSweep(restored.History)
	}
}
