package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Attr returns an inode's cached attributes. If they may not be used, it returns the rights to ask the hub for instead. If exact
// is false, a directory's times, link count and size may predate a change of its names that is in flight.
func (c *Cache) Attr(ino fabric.Ino, exact bool) (a fabric.Attr, missing rights.Right) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.staleSessions == 0 {
		if a, ok := c.names.Attr(ino, exact); ok {
			return a, 0
		}
	}
	return a, c.names.RightsForStat(ino)
}

// Inode returns a complete inode as clients see it, if that needs no call to the hub.
func (c *Cache) Inode(ino fabric.Ino) (state namespace.Inode, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Whole(ino)
}

// NameCached reports whether a name can be resolved without the hub. An empty name asks about the directory itself.
func (c *Cache) NameCached(dir fabric.Ino, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Resolves(dir, name)
}

// Name returns what a name means, if that is cached.
func (c *Cache) Name(dir fabric.Ino, name string) (b names.Binding, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Name(dir, name)
}

// ConfirmName notes that a caller has found an inode by a name. It returns false if the name no longer means the same entry, in
// which case attributes that were fetched in the meantime may be from after its removal.
func (c *Cache) ConfirmName(dir fabric.Ino, name string, b names.Binding) (same bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.NoteName(b.Ino, dir, name)
	now, ok := c.names.Name(dir, name)
	return ok && now == b
}

// InodesAtLapse answers in place of Hub.Acquire under stale-ok, or returns nil if that is not possible.
func (c *Cache) InodesAtLapse(wants []rights.Want) []namespace.Inode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.InodesAtLapse(wants)
}

// PathAtLapse does the same for Hub.Lookup.
func (c *Cache) PathAtLapse(dir fabric.Ino, path []string) []namespace.Found {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.PathAtLapse(dir, path)
}
