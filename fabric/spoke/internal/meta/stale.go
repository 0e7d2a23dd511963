package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// InodesAtLapse answers in place of Hub.Acquire, or returns nil if that is not possible.
func (c *Cache) InodesAtLapse(wants []rights.Want) (all []namespace.Inode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.InodesAtLapse(wants)
}

// PathAtLapse answers in place of Hub.Lookup, or returns nil if that is not possible.
func (c *Cache) PathAtLapse(dir fabric.Ino, path []string) []namespace.Found {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.PathAtLapse(dir, path)
}

// ListingAtLapse answers in place of Hub.List, or returns nil if that is not possible.
func (c *Cache) ListingAtLapse(dir fabric.Ino, from fabric.Pos) *names.Listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &names.Listing{Dir: dir, Pos: from}
	c.names.UseAtLapse(l)
	if !l.EOF {
		return nil
	}
	return l
}
