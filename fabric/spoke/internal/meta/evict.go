package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// An inode with inline content or xattrs can be twenty times as large as one without, so a count does not bound the cache.

// payloadPerInode is how many such bytes the cache may hold for each inode that it has room for.
const payloadPerInode = 1 << 10

// minPayload keeps a tiny cache from evicting an inode between its arrival and its use.
const minPayload = 4 << 20

// payload returns the bytes of an inode's parts that vary in size.
func payload(state *namespace.Inode) int {
	size := len(state.Content.Inline) + len(state.Target)
	for _, x := range state.Xattrs {
		size += len(x.Name) + len(x.Value)
	}
	return size
}

// recount must follow each change of an inode's state that may change its payload.
func (m *table) recount(n *inode) {
	size := payload(&n.state)
	m.payload += size - n.payload
	n.payload = size
}

// overfull reports whether inodes must be evicted.
func (m *table) overfull() bool {
	return len(m.inodes) > m.maxInodes || m.payload > max(minPayload, m.maxInodes*payloadPerInode)
}

// remove forgets an inode and its entries.
func (m *table) remove(n *inode) {
	n.invalidate() // a writer may still have the record
	m.byUse.remove(n)
	m.payload -= n.payload
	delete(m.inodes, n.ino)
	m.dropDir(n.ino)
}

// dropIfDeleted frees the content of a file that nobody at this node can read any more. n may be nil.
func (m *table) dropIfDeleted(n *inode) {
	if n != nil && n.state.Nlink == 0 && n.idle() {
		m.dropContent(n)
	}
}

// dropIfOutdated frees inline content that a recall has made useless. The other node has often removed the file.
func (m *table) dropIfOutdated(n *inode) {
	if !n.valid() && len(n.state.Content.Inline) > 0 && n.idle() {
		m.dropContent(n)
	}
}

func (m *table) dropContent(n *inode) {
	n.validity = stateOutdated
	n.unchecked = false
	n.state = namespace.Inode{Attr: n.state.Attr, Partial: true}
	n.file = nil
	m.recount(n)
}

// evictionScan is how many inodes or directories one eviction looks at, however large the cache is.
const evictionScan = 4096

// evictInodesLocked looks at the least recently used inodes. It drops the older quarter of those that nothing depends on, and
// releases their rights. The busy ones count as used, so that they do not fill the next scan.
func (c *Cache) evictInodesLocked() {
	var idle []fabric.Ino
	next := c.table.byUse.oldest
	for range min(evictionScan, len(c.table.inodes)) {
		n := next
		next = n.newer
		if n.idle() && !c.hasPendingLocked(n.ino) {
			idle = append(idle, n.ino)
		} else {
			c.table.byUse.moveToNewest(n)
		}
	}
	c.evictLocked(idle[:len(idle)/4])
}

// evictLocked drops inodes that nothing depends on, and releases their rights.
func (c *Cache) evictLocked(inos []fabric.Ino) {
	ss := c.sess
	var back []rights.Grant
	for _, ino := range inos {
		right, seq := ss.rights.Right(ino)
		c.table.remove(c.table.inodes[ino])
		if right != 0 {
			c.stepLocked(ss, rights.Given{Ino: ino})
			back = append(back, rights.Grant{Ino: ino, Right: right, Seq: seq, Epoch: ss.rights.Epoch(), Term: ss.rights.Term()})
		}
	}
	if len(back) > 0 {
		c.env.Go(func() { c.handler.Release(ss, back) })
	}
}

// Released records that kernels have dropped what the rights of Handler.Release covered.
func (c *Cache) Released(ss *Session, back []rights.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range back {
		c.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: g.Ino, Seq: g.Seq}})
	}
}

// useList has the cached inodes in the order of their last use.
type useList struct{ oldest, newest *inode }

func (l *useList) push(n *inode) {
	n.older = l.newest
	if l.newest == nil {
		l.oldest = n
	} else {
		l.newest.newer = n
	}
	l.newest = n
}

func (l *useList) remove(n *inode) {
	if n.older == nil {
		l.oldest = n.newer
	} else {
		n.older.newer = n.newer
	}
	if n.newer == nil {
		l.newest = n.older
	} else {
		n.newer.older = n.older
	}
	n.older, n.newer = nil, nil
}

func (l *useList) moveToNewest(n *inode) {
	if n.newer != nil {
		l.remove(n)
		l.push(n)
	}
}
