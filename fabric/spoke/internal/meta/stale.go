package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Under stale-ok, reads after the end of the lease are answered from what was cached at that moment. Changes, and reads
// of anything else, wait as usual.

// validAtLapse reports whether a right was usable up to the end of the lease.
func (m *table) validAtLapse(ino fabric.Ino, r rights.Right) bool {
	return m.sess.rights.Valid(m.sess.rights.Until().Add(-time.Nanosecond), ino, r)
}

// stateAtLapse returns an inode as it was at the end of the lease. It may be Partial.
func (m *table) stateAtLapse(ino fabric.Ino) (state namespace.Inode, ok bool) {
	n := m.inodes[ino]
	if n == nil || !n.servable() || !m.validAtLapse(ino, rights.R) {
		return state, false
	}
	m.touch(n) // a catalogue goes on adding inodes, which must not evict its snapshot's header
	state = n.state
	state.Attr = m.attrOf(n)
	return state, true
}

// InodesAtLapse answers in place of Hub.Acquire, or returns nil if that is not possible.
func (c *Cache) InodesAtLapse(wants []rights.Want) (all []namespace.Inode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range wants {
		state, ok := c.table.stateAtLapse(w.Ino)
		if !ok {
			return nil
		}
		all = append(all, state)
	}
	return all
}

// PathAtLapse answers in place of Hub.Lookup, or returns nil if that is not possible.
func (c *Cache) PathAtLapse(dir fabric.Ino, path []string) []namespace.Found {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.table.stateAtLapse(dir)
	found := []namespace.Found{{Inode: at}}
	for ; ok && len(path) > 0 && at.Type == fabric.TypeDir; path = path[1:] {
		d := c.table.dirs[at.Ino]
		if d == nil || !c.table.validAtLapse(at.Ino, rights.D) {
			return nil
		}
		e, known := d.entries[path[0]]
		f := namespace.Found{Dir: at.Ino, Name: path[0], Cookie: e.cookie}
		if ok = known || d.complete; e.ino != 0 {
			f.Inode, ok = c.table.stateAtLapse(e.ino)
		}
		found = append(found, f)
		at = f.Inode
	}
	if !ok {
		return nil
	}
	return found
}

// ListingAtLapse answers in place of Hub.List, or returns nil if that is not possible.
func (c *Cache) ListingAtLapse(dir fabric.Ino, from fabric.Pos) *Listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.table.dirs[dir]
	if d == nil || !d.complete || !c.table.validAtLapse(dir, rights.D) {
		return nil
	}
	return &Listing{Dir: dir, Pos: from, whole: d.list(from.ByName), EOF: true}
}
