package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// CheckedPath returns the path by which the node last found an inode, as far as its names still hold, followed by name unless that
// is empty. It returns "" for a file that is still waiting for its first name. If root is not 0, it is known to have rootPath.
func (c *Cache) CheckedPath(ino fabric.Ino, name string, root fabric.Ino, rootPath string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.CheckedPath(ino, name, root, rootPath)
}

// Paths returns the paths of a few inodes. Unlike PathFinder, it keeps no names but theirs. It reads each
// directory once, unless that has more than maxEntries.
func (c *Cache) Paths(inos []fabric.Ino, maxEntries int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.LastPaths(inos, maxEntries)
}

// PathFinder finds the paths of many inodes, and remembers the names of the directories that it has read.
type PathFinder struct {
	Cache *Cache
	memo  names.NameMemo
}

// Find returns a path of an inode.
func (f *PathFinder) Find(ino fabric.Ino) string {
	f.Cache.mu.Lock()
	defer f.Cache.mu.Unlock()
	return f.Cache.names.FindLastPath(ino, &f.memo)
}
