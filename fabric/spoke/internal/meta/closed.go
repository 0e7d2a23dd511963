package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// FinishFile makes a writer's later changes follow a file's present content.
func (c *Cache) FinishFile(who order.Writer, ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.Close(who, ino, pending.NoWindow)
}

// TryFinishFile is FinishFile if the writer's closed files then have at most window bytes left to upload. Otherwise it returns
// the versions that must be published first, which may end with the file's own.
func (c *Cache) TryFinishFile(who order.Writer, ino fabric.Ino, window int64) (first []order.Version) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Close(who, ino, window)
}

// IsLargeAndDirty reports whether a file has a name and unpublished writes, and is so large that its close waits for the hub.
func (c *Cache) IsLargeAndDirty(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	return c.files.Has(ino) && n.State().Nlink > 0 && c.names.AttrOf(n).Size >= order.LargeFile
}

// FinishMoved makes a writer's later changes follow what a rename of a name moves: the file itself, or the files below a
// directory that anybody has closed.
func (c *Cache) FinishMoved(who order.Writer, dir fabric.Ino, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.CloseMoved(who, names.Name{Dir: dir, Name: name})
}

// DirtyFileAt returns the inode of a name if that file may have unpublished writes, and otherwise possibly 0.
func (c *Cache) DirtyFileAt(dir fabric.Ino, name string) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.At(names.Name{Dir: dir, Name: name})
}

// IsUnwanted reports whether this node has removed a file, and nobody has it open.
func (c *Cache) IsUnwanted(f *dirty.File) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(f.Ino)
	return f.IsRemoved() && (n == nil || n.Opens == 0)
}
