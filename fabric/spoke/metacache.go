package spoke

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch"
)

// metaCache holds the inodes and directory entries that the node has cached, and decides whether the session's
// rights allow their use. Spoke.mu guards it.
type metaCache struct {
	maxInodes, maxEntries int
	now                   func() fabric.Instant
	evict                 func() // drops the least recently used inodes and releases their rights

	sess   *session // whose rights cover the cache; the same as Spoke.sess
	inodes map[fabric.Ino]*inode
	dirs   map[fabric.Ino]*directory

	tick      uint64 // counts uses, to order eviction
	uncounted int    // entries added since trimEntries last counted them
	replies   uint64 // counts the results of this node's own changes
}

func newMetaCache(cfg *Config, now func() fabric.Instant, evict func()) metaCache {
	return metaCache{
		maxInodes: cfg.Inodes, maxEntries: cfg.Entries, now: now, evict: evict,
		inodes: map[fabric.Ino]*inode{}, dirs: map[fabric.Ino]*directory{},
	}
}

// inode is what is known of one inode. Spoke.mu guards it, but for file's inner state.
type inode struct {
	ino          fabric.Ino
	stateValid   bool            // state is what R or W protects
	state        namespace.Inode // as the hub has it; Partial: content or xattrs are missing
	opens        int             // open files here
	orphanPinned bool            // it has no name, and is held for this session (A30)
	tmpfile      bool            // it was made without a name and waits for Replace
	opened       bool            // an open has succeeded since the last close
	openReported bool            // an Ack said that it is open here
	parks        uint64          // how often what was written here has been parked
	// readableUntilAck: R on it is being given back, and state was known until then: reads go by it until the Ack,
	// for a kernel lets the invalidation wait for them. reads counts those begun meanwhile.
	readableUntilAck  bool
	readsDuringRecall uint64
	lastUsed          uint64 // Spoke.clock at the last use
	file              *file  // once it was written here
	minHold           minHold
	parent            fabric.Ino // where it was last found; see noteName
	kind              prefetch.Kind

	createdHere bool      // of a directory: this process made it, as a step or at the hub
	private     bool      // a step made it, and W has been here ever since
	conflict    bool      // of a directory: a step in it may have been parked or left out, and no Sync has said so
	creates     createRun // of a directory
}

// servable says whether what is known of an inode may be told. Of one that has no name left, and is not
// kept here, the hub alone knows whether it is still there.
func (n *inode) servable() bool {
	return n.stateValid && (n.state.Nlink > 0 || n.opens > 0 || n.orphanPinned)
}

// version gives what a file that is known has now: as it was published last, or with what is written since.
// Spoke.mu is held, so that it is not the one without the other.
func (n *inode) version() content.Version {
	if n.file != nil && !n.file.clean() {
		return n.file.snapshot()
	}
	return content.Version{Base: n.state.Content, Size: n.state.Content.Size}
}

// inode gives the inode's record, made if there is none. mu is held.
func (m *metaCache) inode(ino fabric.Ino) *inode {
	m.tick++
	n := m.inodes[ino]
	if n != nil {
		n.lastUsed = m.tick
		return n
	}
	n = &inode{ino: ino, lastUsed: m.tick}
	m.inodes[ino] = n
	if len(m.inodes) > m.maxInodes {
		m.evict() // but not n, which is the newest
	}
	return n
}

// touch records a use of n.
func (m *metaCache) touch(n *inode) {
	m.tick++
	n.lastUsed = m.tick
}

// valid says whether a right may be used now. mu is held.
func (m *metaCache) valid(ino fabric.Ino, r rights.Right) bool {
	return m.sess.rights.Valid(m.now(), ino, r)
}

// readable says whether a file's content may be read as it is known here. Nobody changes it before the Ack
// of a recall (A14). mu is held.
func (m *metaCache) readable(n *inode) bool {
	if n == nil || n.state.Partial {
		return false
	}
	return n.stateValid && m.valid(n.ino, rights.R) || n.readableUntilAck && m.sess.rights.State(m.now()) != rights.Lapsed
}

// searchable says whether an inode's type, mode and owner may be used as they are known. mu is held.
func (m *metaCache) searchable(ino fabric.Ino) bool {
	return m.valid(ino, rights.R) || m.valid(ino, rights.D)
}

// store keeps the state of an inode if R or W is held on it and no newer one was seen, and gives its
// attributes as clients see them. mu is held.
func (m *metaCache) store(ss *session, state *namespace.Inode) fabric.Attr {
	current := ss.ivers.observe(&state.Attr)
	right, _ := ss.rights.Right(state.Ino)
	if ss != m.sess || right&(rights.R|rights.W) == 0 {
		return state.Attr
	}
	n := m.inode(state.Ino)
	switch {
	case n.stateValid && (!current || n.state.Iver > state.Iver): // a change of our own was faster
	case n.stateValid && n.state.Iver == state.Iver && state.Partial && !n.state.Partial:
	case !current, n.stateValid && state.Partial && right&rights.W != 0: // under W a read must not need the hub (A14)
		a := state.Attr
		if n.file != nil {
			n.file.overlayAttr(&a)
		}
		return a
	default:
		n.stateValid, n.readableUntilAck, n.state = true, false, *state
		if n.file != nil {
			n.file.rebase(&n.state)
		}
	}
	return m.attrOf(n)
}

// updateAttr takes newer attributes of an inode whose state is kept. mu is held.
func (m *metaCache) updateAttr(a *fabric.Attr) {
	n := m.inodes[a.Ino]
	if a.Ino == 0 || !m.sess.ivers.observe(a) || n == nil || !n.stateValid || n.state.Iver >= a.Iver {
		return
	}
	if n.state.Type == fabric.TypeFile && (a.Size != n.state.Size) && n.file == nil {
		n.stateValid = false // its content changed: ask for all of it
		return
	}
	n.state.Attr = *a
	if n.file != nil {
		n.file.noteHubChange(a)
	}
}

// attrOf gives an inode's attributes as clients see them: with what is written here and not
// published, and how long they stay fresh. mu is held.
func (m *metaCache) attrOf(n *inode) fabric.Attr {
	a := n.state.Attr
	if n.file != nil {
		n.file.overlayAttr(&a)
	}
	if m.valid(n.ino, rights.R) {
		a.Fresh = m.sess.rights.Until().Sub(m.now())
	}
	return a
}

// storeLookup keeps the steps of a lookup, as far as rights cover them. asked is what Spoke.answers was
// when the hub was asked: a change of our own that was answered since knows better. mu is held.
func (m *metaCache) storeLookup(ss *session, found []namespace.Found, asked uint64) {
	current := false // the directory of the step, which is the step before
	for i := range found {
		f := &found[i]
		if d := m.dir(f.Dir); d != nil && current && f.Name != fabric.SnapshotDir && d.lastOwnChange <= asked {
			d.set(f.Name, entry{ino: f.Inode.Ino, cookie: f.Cookie, dirIver: found[i-1].Inode.Iver})
		}
		if f.Inode.Ino != 0 {
			current = ss.ivers.observe(&f.Inode.Attr)
			f.Inode.Attr = m.store(ss, &f.Inode)
			if i > 0 {
				m.noteName(f.Inode.Ino, f.Dir, f.Name)
			}
		}
	}
	m.trimEntries(len(found))
}

// forgetTouched forgets what a command whose outcome is not known may have changed. mu is held.
func (m *metaCache) forgetTouched(ops []namespace.Op) {
	for _, o := range ops {
		for _, t := range entryNames(o) {
			delete(m.dirs, t.dir)
			if n := m.inodes[t.dir]; n != nil {
				n.stateValid = false
			}
		}
	}
}

// forgetShared is forgetAll but for the files under W, which outlasts a term. Their readers could not ask the
// hub again while W is asked back (A14). mu is held.
func (m *metaCache) forgetShared(ss *session) {
	clear(m.dirs)
	for ino, n := range m.inodes {
		right, _ := ss.rights.Right(ino)
		n.stateValid, n.readableUntilAck, n.private = n.stateValid && right&rights.W != 0 && n.state.Type == fabric.TypeFile, false, false
	}
}

// forgetAll drops all that is known of names and attributes. mu is held.
func (m *metaCache) forgetAll() {
	clear(m.dirs)
	for _, n := range m.inodes {
		n.stateValid, n.readableUntilAck, n.private = false, false, false
	}
}

// recentIvers remembers the newest version that the hub has told of each inode lately, whether or not its
// state is kept. Answers overtake each other: one with an older version is right for who asked, and must
// not be kept under a right that is held by the time it comes. Spoke.mu guards it.
type recentIvers struct{ seen recent[fabric.Ino, uint64] }

// newRecentIvers has room for far more inodes than are told of while one answer is under way.
func newRecentIvers() recentIvers { return recentIvers{recent[fabric.Ino, uint64]{limit: 64 << 10}} }

// observe takes note of attributes, and says whether no newer ones were seen before.
func (v *recentIvers) observe(a *fabric.Attr) bool {
	if a.Iver < v.newest(a.Ino) {
		return false
	}
	v.seen.put(a.Ino, a.Iver)
	return true
}

// newest is the newest version seen of an inode lately; 0 if none.
func (v *recentIvers) newest(ino fabric.Ino) uint64 { return v.seen.get(ino) }
