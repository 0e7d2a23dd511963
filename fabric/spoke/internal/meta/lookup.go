package meta

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// NameCached reports whether a name can be resolved without the hub. An empty name asks about the directory itself.
func (c *Cache) NameCached(dir fabric.Ino, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if name == "" {
		return c.table.searchable(dir, c.env.Now())
	}
	d := c.table.dir(dir)
	if d == nil || c.nameChangingLocked(dir, name) {
		return false
	}
	e, ok := d.entries[name]
	return d.complete || ok && (e.ino == 0 || c.table.valid(e.ino, rights.R))
}

// nameChangingLocked reports whether a cached name may be out of date, because this node or another is changing it.
func (c *Cache) nameChangingLocked(dir fabric.Ino, name string) bool {
	return c.inflight.names[entryName{dir, name}] > 0 || c.sess.rights.NameSuspended(dir, name)
}

// Binding is what a name meant at one moment. Ino is 0 if the name did not exist.
type Binding struct {
	Ino    fabric.Ino
	cookie fabric.Cookie
}

// Name returns what a name means, if that is cached.
func (c *Cache) Name(dir fabric.Ino, name string) (b Binding, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.table.dir(dir)
	if d == nil || c.nameChangingLocked(dir, name) {
		return b, false
	}
	e, ok := d.entries[name]
	return Binding{e.ino, e.cookie}, ok || d.complete
}

// StillNamed reports whether a name still refers to the same entry. If not, attributes fetched in the meantime may be
// from after the name was removed.
func (c *Cache) StillNamed(dir fabric.Ino, name string, b Binding) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.noteName(b.Ino, dir, name)
	d := c.table.dir(dir)
	return d != nil && d.entries[name].ino == b.Ino && d.entries[name].cookie == b.cookie && !c.nameChangingLocked(dir, name)
}

// Lookup is a lookup that has been sent to the hub.
type Lookup struct {
	began   fabric.Instant
	replies uint64
}

// BeginLookup must come before a lookup is sent. began is when its caller started to wait.
func (c *Cache) BeginLookup(began fabric.Instant) Lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Lookup{began, c.table.replies}
}

// StoreLookup caches the reply to a lookup, and changes the attributes in found to those that clients see. It reports false if
// the last name predates one of the node's own changes while its attributes follow that change. The caller must then ask again.
func (c *Cache) StoreLookup(ss *Session, l Lookup, grants []rights.Grant, found []namespace.Found) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var dirs []fabric.Ino
	for _, g := range grants {
		if c.acceptGrantLocked(ss, g) && g.Right&rights.D != 0 {
			c.table.ensureDir(g.Ino)
			dirs = append(dirs, g.Ino)
		}
	}
	last := &found[len(found)-1]
	links := last.Inode.Nlink
	if ss == c.sess {
		c.table.storeLookup(ss, found, l.replies)
		c.table.noteLookupWait(last, l.began, c.env.Now())
	}
	torn := last.Inode.Type != fabric.TypeDir && last.Inode.Nlink != links && c.table.replies != l.replies
	unpublished := unpublishedIn(grants)
	for i := range found {
		state := &found[i].Inode
		if slices.Contains(dirs, state.Ino) { // after a race with a rename, a grant may come without its state
			c.table.completeIfEmpty(state.Ino, &c.inflight)
		}
		state.Attr = shownAttr(state.Attr, unpublished[state.Ino])
	}
	return !torn
}
