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

// StoreInodes caches the reply to an Acquire, and changes the attributes in states to those that clients see. With forStat, those
// include what the inode's writer at another node has reported.
func (c *Cache) StoreInodes(ss *Session, wants []rights.Want, grants []rights.Grant, states []namespace.Inode, forStat bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range states {
		if states[i].Ino == 0 {
			c.names.Known(wants[i].Ino).Invalidate() // it was removed while its cached state was in flight
			continue
		}
		right := grants[i]
		right.Right &^= rights.Sole // which is news about the file, and no right
		accepted := len(ss.acceptLocked(right)) > 0
		c.names.StoreAcquired(ss.state.Session, &states[i], names.Acquired{Grant: grants[i], Accepted: accepted, ForStat: forStat})
	}
}

// ForgetXattrs makes the next read of an inode's xattrs ask the hub. The replies to two concurrent changes may arrive
// in either order, so we cannot apply them to the cache.
func (c *Cache) ForgetXattrs(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.ForgetXattrs(ino)
}
