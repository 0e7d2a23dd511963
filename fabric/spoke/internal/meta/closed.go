package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// This file decides which versions of files a writer's later changes follow.

// FinishFile makes a writer's later changes follow a file's present content.
func (c *Cache) FinishFile(who order.Writer, ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finishFileLocked(who, ino)
}

func (c *Cache) finishFileLocked(who order.Writer, ino fabric.Ino) {
	if v, ok := c.orderedVersionLocked(ino); ok {
		c.closed.Close(who, v)
	}
}

// orderedVersionLocked returns the unpublished version of a file, unless no change needs to follow it.
func (c *Cache) orderedVersionLocked(ino fabric.Ino) (v order.Version, ok bool) {
	n := c.unpublished[ino]
	if n == nil || n.state.Nlink == 0 || order.IsSQLiteJournal(n.name) || !c.env.Ordered() {
		return v, false
	}
	return n.file.Newest()
}

// TryFinishFile is FinishFile if the writer's closed files then have at most window bytes left to upload. Otherwise it returns
// the versions that must be published first, which may end with the file's own.
func (c *Cache) TryFinishFile(who order.Writer, ino fabric.Ino, window int64) (first []order.Version) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, ok := c.orderedVersionLocked(ino)
	switch {
	case !ok:
		return nil
	case v.Bytes > window:
		return []order.Version{v}
	case c.closed.State(who, ino).Bytes+v.Bytes > window:
		return order.Excess(c.closed.Pending(who, ino), window-v.Bytes)
	}
	c.closed.Close(who, v)
	return nil
}

// IsLargeAndDirty reports whether a file has a name and unpublished writes, and is so large that its close waits for the hub.
func (c *Cache) IsLargeAndDirty(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.unpublished[ino]
	return n != nil && n.state.Nlink > 0 && c.table.attrOf(n).Size >= order.LargeFile
}

// FinishMoved makes a writer's later changes follow what a rename of a name moves: the file itself, or the files below a
// directory that anybody has closed.
func (c *Cache) FinishMoved(who order.Writer, dir fabric.Ino, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := c.dirtyFileAtLocked(dir, name)
	if n := c.table.inodes[moved]; n != nil && n.state.Type != fabric.TypeDir {
		c.finishFileLocked(who, moved)
		return
	}
	for _, v := range c.closed.PendingOfOthers(who) {
		if c.table.wasFoundBelow(v.Ino, entryName{dir, name}, moved) {
			c.closed.Close(who, v)
		}
	}
}

// wasFoundBelow reports whether an inode was last found below a directory. top is that directory, or 0 if only its name is known.
func (m *table) wasFoundBelow(ino fabric.Ino, at entryName, top fabric.Ino) bool {
	for range fabric.MaxDepth {
		ino = m.parentOf(ino)
		n := m.inodes[ino]
		if n == nil || ino == fabric.RootIno {
			break
		}
		if ino == top || top == 0 && (entryName{m.parentOf(ino), n.name}) == at {
			return true
		}
	}
	return false
}

// DirtyFileAt returns the inode of a name if that file may have unpublished writes, and otherwise possibly 0.
func (c *Cache) DirtyFileAt(dir fabric.Ino, name string) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dirtyFileAtLocked(dir, name)
}

func (c *Cache) dirtyFileAtLocked(dir fabric.Ino, name string) fabric.Ino {
	if d := c.table.dir(dir); d != nil {
		if e, ok := d.entries[name]; ok || d.complete {
			return e.ino
		}
	}
	for ino, n := range c.unpublished { // no other node can have renamed them
		if n.parent == dir && n.name == name && n.state.Nlink > 0 {
			return ino
		}
	}
	return 0
}

// NoteRemoved records that this node has taken a file's last name. A round may still upload the file.
func (c *Cache) NoteRemoved(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed.Remove(ino)
	if n := c.unpublished[ino]; n != nil {
		n.file.NoteRemoved()
	}
}

// IsUnwanted reports whether this node has removed a file, and nobody has it open.
func (c *Cache) IsUnwanted(f *dirty.File) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.inodes[f.Ino]
	return f.IsRemoved() && (n == nil || n.opens == 0)
}
