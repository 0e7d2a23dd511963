package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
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
	if n == nil || n.State().Nlink == 0 || order.IsSQLiteJournal(n.LastName().Name) || !c.env.Ordered() {
		return v, false
	}
	return n.File.Newest()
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
	return n != nil && n.State().Nlink > 0 && c.table.AttrOf(n).Size >= order.LargeFile
}

// FinishMoved makes a writer's later changes follow what a rename of a name moves: the file itself, or the files below a
// directory that anybody has closed.
func (c *Cache) FinishMoved(who order.Writer, dir fabric.Ino, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := c.dirtyFileAtLocked(dir, name)
	if n := c.table.Known(moved); n != nil && n.State().Type != fabric.TypeDir {
		c.finishFileLocked(who, moved)
		return
	}
	for _, v := range c.closed.PendingOfOthers(who) {
		if c.table.WasLastBelow(v.Ino, names.Name{Dir: dir, Name: name}, moved) {
			c.closed.Close(who, v)
		}
	}
}

// DirtyFileAt returns the inode of a name if that file may have unpublished writes, and otherwise possibly 0.
func (c *Cache) DirtyFileAt(dir fabric.Ino, name string) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dirtyFileAtLocked(dir, name)
}

func (c *Cache) dirtyFileAtLocked(dir fabric.Ino, name string) fabric.Ino {
	if d := c.table.Dir(dir); d.Knows(name) {
		return d.At(name).Ino
	}
	for ino, n := range c.unpublished { // no other node can have renamed them
		if n.LastName() == (names.Name{Dir: dir, Name: name}) && n.State().Nlink > 0 {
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
		n.File.NoteRemoved()
	}
}

// IsUnwanted reports whether this node has removed a file, and nobody has it open.
func (c *Cache) IsUnwanted(f *dirty.File) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(f.Ino)
	return f.IsRemoved() && (n == nil || n.Opens == 0)
}
