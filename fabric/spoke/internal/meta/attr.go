package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Attr returns an inode's cached attributes. If they may not be used, it returns the rights to ask the hub for instead. If exact
// is false, a directory's times, link count and size may predate a change of its names that is in flight.
func (c *Cache) Attr(ino fabric.Ino, exact bool) (a fabric.Attr, missing rights.Right) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, now := c.table.inodes[ino], c.env.Now()
	if n == nil || !n.servable() || c.inflight.attrs[ino] > 0 || !c.table.searchable(ino, now) || c.staleSessions > 0 ||
		exact && (c.inflight.dirs[ino] > 0 || c.sess.rights.Suspended(ino)) {
		return a, c.table.rightsForStat(ino)
	}
	c.table.touch(n)
	return c.table.attrAt(n, now), 0
}

// Inode returns a complete inode as clients see it, if that needs no call to the hub.
func (c *Cache) Inode(ino fabric.Ino) (state namespace.Inode, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, now := c.table.inodes[ino], c.env.Now()
	if n == nil || !n.servable() || n.state.Partial || c.inflight.attrs[ino] > 0 || !c.sess.rights.Valid(now, ino, rights.R) {
		return state, false
	}
	c.table.touch(n)
	state = n.state
	state.Attr = c.table.attrAt(n, now)
	return state, true
}

// StoreInodes caches the reply to an Acquire, and changes the attributes in states to those that clients see. With forStat, those
// include what the inode's writer at another node has reported.
func (c *Cache) StoreInodes(ss *Session, wants []rights.Want, grants []rights.Grant, states []namespace.Inode, forStat bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range states {
		if states[i].Ino != 0 {
			c.storeInodeLocked(ss, grants[i], &states[i], forStat)
		} else if n := c.table.inodes[wants[i].Ino]; n != nil {
			n.invalidate() // it was removed while its cached state was in flight
		}
	}
}

func (c *Cache) storeInodeLocked(ss *Session, g rights.Grant, st *namespace.Inode, forStat bool) {
	unopened := g.Right&rights.Sole != 0
	g.Right &^= rights.Sole
	accepted := c.acceptGrantLocked(ss, g)
	st.Attr = c.table.store(ss, st)
	if forStat {
		st.Attr = shownAttr(st.Attr, g)
	}
	if g.Held || g.Report != nil {
		st.Xattrs = WithoutContentXattr(st.Xattrs)
	}
	if unopened && accepted && c.exclusiveLocked(st.Ino) {
		n := c.table.inode(st.Ino)
		n.ownership = max(n.ownership, notOpenElsewhere)
	}
	if right, _ := ss.rights.Right(st.Ino); right&rights.D != 0 {
		c.table.ensureDir(st.Ino)
	}
	if accepted && g.Right&rights.D != 0 {
		c.table.completeIfEmpty(st.Ino, &c.inflight)
	}
}

// shownAttr returns the attributes that clients see, given those that came with a grant. A held file has only its number.
// The result must not reach the cache, because a report's changes may never be published.
func shownAttr(a fabric.Attr, g rights.Grant) fabric.Attr {
	switch {
	case a.Fresh > 0: // another call has got a right since
	case g.Held:
		return fabric.Attr{Ino: a.Ino}
	case g.Report != nil:
		return g.Report.Over(a)
	}
	return a
}

// unpublishedIn returns, by inode, the grants that matter to shownAttr.
func unpublishedIn(grants []rights.Grant) map[fabric.Ino]rights.Grant {
	byIno := map[fabric.Ino]rights.Grant{}
	for _, g := range grants {
		if g.Held || g.Report != nil {
			byIno[g.Ino] = g
		}
	}
	return byIno
}

// WithoutContentXattr removes the xattr that describes the content, which any write invalidates.
func WithoutContentXattr(x []namespace.Xattr) []namespace.Xattr {
	for i := range x {
		if x[i].Name == fabric.ContentXattr {
			return append(append([]namespace.Xattr(nil), x[:i]...), x[i+1:]...)
		}
	}
	return x
}

// ForgetXattrs makes the next read of an inode's xattrs ask the hub. The replies to two concurrent changes may arrive
// in either order, so we cannot apply them to the cache.
func (c *Cache) ForgetXattrs(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetXattrsLocked(ino)
}

func (c *Cache) forgetXattrsLocked(ino fabric.Ino) {
	if n := c.table.inodes[ino]; n != nil && n.valid() {
		n.state.Partial = true
	}
}
