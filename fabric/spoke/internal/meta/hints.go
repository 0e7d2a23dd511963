package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/prefetch"
)

// NoteName remembers where a cached inode was found.
func (c *Cache) NoteName(ino, dir fabric.Ino, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.NoteName(ino, dir, name)
}

// LastName returns the name by which an inode was last found, or "".
func (c *Cache) LastName(ino fabric.Ino) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); n != nil {
		return n.LastName().Name
	}
	return ""
}

// LastKnownSize returns a file's size as a hint for the prefetch cache.
func (c *Cache) LastKnownSize(ino fabric.Ino) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Ensure(ino).State().Size
}

// LastKnownContent returns a file's content as a hint for the prefetch cache.
func (c *Cache) LastKnownContent(ino fabric.Ino) (namespace.Content, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); n != nil && n.State().Ino != 0 {
		return n.State().Content, true
	}
	return namespace.Content{}, false
}

// CommonDir returns the lowest directory above a sample of the files, or 0 if the cache does not show one.
func (c *Cache) CommonDir(files []prefetch.PlanFile) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.CommonDir(files)
}

// NoteCatalogued leaves the hints about an inode of a snapshot's catalogue, whose tree begins at root. byName says that a caller
// has used this name of the file. It returns the nearest directory above the inode that has no hints, or 0.
func (c *Cache) NoteCatalogued(state *namespace.Inode, root, dir fabric.Ino, name string, byName bool) (unknown fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.NoteCatalogued(state, root, names.Name{Dir: dir, Name: name}, byName)
}
