package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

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
