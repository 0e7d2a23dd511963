package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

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

// StillNamed reports whether a name still refers to the same entry. If not, attributes fetched in the meantime may be
// from after the name was removed.
func (c *Cache) StillNamed(dir fabric.Ino, name string, b names.Binding) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.NoteName(b.Ino, dir, name)
	now, ok := c.names.Name(dir, name)
	return ok && now == b
}

// BeginLookup must come before a lookup is sent. began is when its caller started to wait.
func (c *Cache) BeginLookup(began fabric.Instant) names.Lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.BeginLookup(began)
}

// StoreLookup caches the reply to a lookup, and changes the attributes in found to those that clients see. It reports false if
// the last name predates one of the node's own changes while its attributes follow that change. The caller must then ask again.
func (c *Cache) StoreLookup(ss *Session, l names.Lookup, grants []rights.Grant, found []namespace.Found) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	accepted := ss.acceptLocked(grants...)
	return c.names.StoreLookup(ss.state.Session, l, grants, accepted, found)
}
