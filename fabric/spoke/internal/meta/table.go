package meta

import (
	"container/list"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/base/recent"
)

// table holds the inodes and directory entries that the node has cached, and decides whether the session's
// rights allow their use.
type table struct {
	maxInodes, maxEntries int
	now                   func() fabric.Instant
	evict                 func() // drops the least recently used inodes and releases their rights

	sess   *Session // whose rights cover the cache
	inodes map[fabric.Ino]*inode
	dirs   map[fabric.Ino]*directory
	// unchecked has the directories of earlier terms that are still to be checked.
	unchecked map[fabric.Ino]uncheckedDir

	byUse      useList
	filledDirs list.List // the directories that have had entries, the least recently used first
	tick       uint64    // counts uses
	entries    int       // the sizes of all directories in dirs
	payload    int       // the bytes of all inodes' parts that vary in size
	replies    uint64    // counts the results of this node's own changes
}

func newTable(cfg *Config, now func() fabric.Instant, evict func()) table {
	return table{
		maxInodes: cfg.Inodes, maxEntries: cfg.Entries, now: now, evict: evict,
		inodes: map[fabric.Ino]*inode{}, dirs: map[fabric.Ino]*directory{},
	}
}

// inode returns the record of an inode, and creates it if there is none.
func (m *table) inode(ino fabric.Ino) *inode {
	n := m.inodes[ino]
	if n != nil {
		m.touch(n)
		return n
	}
	m.tick++
	n = &inode{ino: ino}
	m.inodes[ino] = n
	m.byUse.push(n)
	if m.overfull() {
		m.evict() // never evicts n, which is the newest
	}
	return n
}

// touch records a use of n.
func (m *table) touch(n *inode) {
	m.tick++
	m.byUse.moveToNewest(n)
}

// valid reports whether a right may be used now.
func (m *table) valid(ino fabric.Ino, r rights.Right) bool {
	return m.sess.rights.Valid(m.now(), ino, r)
}

// readable reports whether a file's cached content may be read. That includes the time of a recall, because nobody can
// change the file before our ack.
func (m *table) readable(n *inode) bool {
	if n == nil || n.state.Partial {
		return false
	}
	return n.valid() && m.valid(n.ino, rights.R) || n.validity == stateRecalled && m.sess.rights.State(m.now()) != rights.Lapsed
}

// searchable reports whether an inode's cached type, mode and owner may be used.
func (m *table) searchable(ino fabric.Ino, now fabric.Instant) bool {
	return m.sess.rights.Valid(now, ino, rights.R) || m.sess.rights.Valid(now, ino, rights.D)
}

// store caches an inode's state if R or W is held and no newer version has been seen. It returns the attributes as
// clients see them.
func (m *table) store(ss *Session, state *namespace.Inode) fabric.Attr {
	current := ss.ivers.observe(&state.Attr)
	right, _ := ss.rights.Right(state.Ino)
	if ss != m.sess || right&(rights.R|rights.W) == 0 {
		return state.Attr
	}
	n := m.inode(state.Ino)
	switch {
	case n.valid() && (!current || n.state.Iver > state.Iver): // the reply to one of our own changes arrived first
	case n.valid() && n.state.Iver == state.Iver && state.Partial && !n.state.Partial:
	case !current, n.valid() && state.Partial && right&rights.W != 0: // under W, reads must never need the hub
		a := state.Attr
		if n.file != nil {
			n.file.OverlayAttr(&a)
		}
		return a
	default:
		n.validity = stateValid
		n.state = *state
		m.recount(n)
		if n.file != nil {
			n.file.Rebase(&n.state)
		}
	}
	return m.attrOf(n)
}

// updateAttr updates the attributes of a cached inode if a is newer.
func (m *table) updateAttr(a *fabric.Attr) {
	n := m.inodes[a.Ino]
	if a.Ino == 0 || !m.sess.ivers.observe(a) || n == nil || !n.valid() || n.state.Iver >= a.Iver {
		return
	}
	if n.state.Type == fabric.TypeFile && (a.Size != n.state.Size) && n.file == nil {
		n.invalidate() // the content has changed too, so the whole inode must be fetched
		return
	}
	n.state.Attr = *a
	if n.file != nil {
		n.file.NoteHubChange(a)
	}
}

// attrOf returns an inode's attributes as clients see them: with unpublished changes, and with the time for which they
// may be cached.
func (m *table) attrOf(n *inode) fabric.Attr { return m.attrAt(n, m.now()) }

// attrAt is attrOf for a caller that has read the clock, which costs a third of a cached call.
func (m *table) attrAt(n *inode, now fabric.Instant) fabric.Attr {
	a := n.state.Attr
	if n.file != nil {
		n.file.OverlayAttr(&a)
	}
	if m.sess.rights.Valid(now, n.ino, rights.R) {
		a.Fresh = m.sess.rights.Until().Sub(now)
	}
	return a
}

// storeLookup caches the components of a lookup as far as rights cover them. asked is the value of m.replies when the
// request was sent; our own changes that were answered since then are newer.
func (m *table) storeLookup(ss *Session, found []namespace.Found, asked uint64) {
	current := false // whether the previous component, which is this one's directory, is up to date
	for i := range found {
		f := &found[i]
		if d := m.dir(f.Dir); d != nil && current && f.Name != fabric.SnapshotDir && d.lastOwnChange <= asked {
			d.set(f.Name, entry{ino: f.Inode.Ino, cookie: f.Cookie, dirIver: found[i-1].Inode.Iver})
			m.recountDir(d)
		}
		if f.Inode.Ino != 0 {
			current = ss.ivers.observe(&f.Inode.Attr)
			f.Inode.Attr = m.store(ss, &f.Inode)
			if i > 0 {
				m.inode(f.Inode.Ino) // the name matters even without a right
				m.noteName(f.Inode.Ino, f.Dir, f.Name)
			}
		}
	}
	m.trimEntries()
}

// forgetTouched drops the directories that ops with an unknown outcome may have changed.
func (m *table) forgetTouched(ops []namespace.Op) {
	for _, o := range ops {
		for _, t := range entryNames(o) {
			m.dropDir(t.dir)
			if n := m.inodes[t.dir]; n != nil {
				n.invalidate()
				n.origin = min(n.origin, madeHere)
			}
		}
	}
}

// forgetShared is forgetAll except for files under W, which survives a new term. Their readers could not fetch them
// again during a recall of W.
func (m *table) forgetShared(ss *Session) {
	m.dropAllDirs()
	for ino, n := range m.inodes {
		if right, _ := ss.rights.Right(ino); right&rights.W == 0 || n.state.Type != fabric.TypeFile {
			n.invalidate()
		}
		n.endRecall()
		n.ownership = mayBeShared
	}
}

// forgetAll drops all cached names and attributes.
func (m *table) forgetAll() {
	m.forgetUnchecked()
	m.dropAllDirs()
	for _, n := range m.inodes {
		n.validity = stateOutdated
		n.ownership = mayBeShared
	}
}

// recentIvers remembers the newest version that the hub has recently reported for each inode, cached or not. Replies
// can overtake each other. An older version is correct for the call that asked, but must not be cached under a right
// that we hold by the time it arrives.
type recentIvers struct {
	seen recent.Map[fabric.Ino, uint64]
}

// newRecentIvers has room for far more inodes than the hub reports during one round trip.
func newRecentIvers() recentIvers {
	return recentIvers{recent.Map[fabric.Ino, uint64]{Limit: 64 << 10}}
}

// observe records the version in a, and reports whether it is the newest seen.
func (v *recentIvers) observe(a *fabric.Attr) bool {
	if a.Iver < v.newest(a.Ino) {
		return false
	}
	v.seen.Put(a.Ino, a.Iver)
	return true
}

// newest returns the newest version recently seen of an inode, or 0.
func (v *recentIvers) newest(ino fabric.Ino) uint64 { return v.seen.Get(ino) }
