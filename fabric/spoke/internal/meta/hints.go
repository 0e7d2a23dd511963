package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/prefetch"
)

// This file tells where inodes were last found. That needs no right, and is only a hint: a file may have other names, or none by now.

// Hint is what the node last knew of an inode. Its fields are zero as far as it knows nothing.
type Hint struct {
	Dir        fabric.Ino
	Name       string
	Content    namespace.Content
	HasContent bool
}

// Hint returns what the node last knew of an inode.
func (c *Cache) Hint(ino fabric.Ino) Hint {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n == nil {
		return Hint{}
	}
	return Hint{Dir: c.names.LastDir(ino), Name: n.LastName().Name, Content: n.State().Content, HasContent: n.State().Ino != 0}
}

// NoteName remembers where a cached inode was found.
func (c *Cache) NoteName(ino, dir fabric.Ino, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.NoteName(ino, dir, name)
}

// NoteCatalogued is names.Table.NoteCatalogued.
func (c *Cache) NoteCatalogued(state *namespace.Inode, root, dir fabric.Ino, name string, byName bool) (unknown fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.NoteCatalogued(state, root, names.Name{Dir: dir, Name: name}, byName)
}

// CommonDir returns the lowest directory above a sample of the files, or 0 if the cache does not show one.
func (c *Cache) CommonDir(files []prefetch.PlanFile) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.CommonDir(files)
}

// CheckedPath is names.Table.CheckedPath.
func (c *Cache) CheckedPath(ino fabric.Ino, name string, root fabric.Ino, rootPath string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.CheckedPath(ino, name, root, rootPath)
}

// Paths is names.Table.LastPaths.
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
