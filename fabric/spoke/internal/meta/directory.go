package meta

import (
	"container/list"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// directory holds one directory's cached entries under D. The reply to a request applies only to the directory value
// that existed when the request was sent, never to a later one, even under the same grant.
type directory struct {
	entries         map[string]entry
	complete        bool          // names that are not in entries do not exist
	invalidated     bool          // another node has announced a change of it
	ownChanges      uint64        // counts this node's changes, when sent and when answered
	foreignChanges  uint64        // counts those that other nodes have announced
	lastOwnChange   uint64        // table.replies at the last of them
	minIver         uint64        // nothing here was cached before this version of the directory
	idleDeltas      int           // changes by others since the last use
	nextCookie      fabric.Cookie // cookie of the next new entry
	nextCookieValid bool
	// startedEmpty is set if the directory had at most one entry when deferring began. Only such a directory gets a
	// dirty marker, because a held directory keeps other sites from everything below it.
	startedEmpty bool
	// The entries in cookie and name order; nil until a listing needs them.
	byCookie, byName *entryOrder
	partial          *partialListing // nil unless a listing from the start is in progress

	ino     fabric.Ino
	counted int           // its share of table.entries
	use     *list.Element // its place in table.filledDirs; nil until it has had an entry
}

// entry is a cached name, or a cached absence if ino is 0. dirIver is the directory's version when it was cached, or 0
// if it came from a listing.
type entry struct {
	ino     fabric.Ino
	cookie  fabric.Cookie
	dirIver uint64
}

type namedEntry struct {
	name string
	entry
}

// set caches an entry under a copy of name, unless a newer one is cached.
func (d *directory) set(name string, e entry) {
	d.nextCookie = max(d.nextCookie, e.cookie+1)
	old := d.entries[name]
	if old.dirIver > e.dirIver && e.dirIver != 0 {
		return
	}
	change := entryChange{strings.Clone(name), old, e}
	d.entries[change.name] = e
	d.byCookie = d.byCookie.after(change)
	d.byName = d.byName.after(change)
}

// size returns the number of entries kept for a directory.
func (d *directory) size() int {
	if d.partial != nil {
		return len(d.entries) + len(d.partial.seen)
	}
	return len(d.entries)
}

// count returns the number of names in a complete directory, or 2 if there are more.
func (d *directory) count() (n int) {
	for _, e := range d.entries {
		if e.ino != 0 {
			n++
		}
		if n == 2 {
			break
		}
	}
	return n
}

// list returns the entries of a complete directory in one order.
func (d *directory) list(byName bool) *entryList {
	order := &d.byCookie
	if byName {
		order = &d.byName
	}
	if *order == nil {
		*order = newEntryOrder(d.entries, byName)
	}
	return (*order).list()
}

// dir returns a directory's cached entries, or nil if D is not valid.
func (m *table) dir(ino fabric.Ino) *directory {
	d := m.dirs[ino]
	if d == nil || !m.valid(ino, rights.D) {
		return nil
	}
	m.touchDir(d)
	d.idleDeltas = 0
	return d
}

// ensureDir returns the entry cache of a directory on which D was granted, and creates it if necessary.
func (m *table) ensureDir(ino fabric.Ino) *directory {
	d := m.dirs[ino]
	if d == nil {
		// One of our own changes that was answered before D arrived may be newer than the state that came with D.
		d = &directory{ino: ino, entries: map[string]entry{}, lastOwnChange: m.replies, minIver: m.sess.ivers.newest(ino)}
		d.invalidated = m.sess.rights.Suspended(ino)
		m.dirs[ino] = d
	}
	m.touchDir(d)
	return d
}

// touchDir records a use of d.
func (m *table) touchDir(d *directory) {
	m.tick++
	if d.use != nil {
		m.filledDirs.MoveToBack(d.use)
	}
}

// recountDir must follow each change of the size of a directory in m.dirs.
func (m *table) recountDir(d *directory) {
	m.entries += d.size() - d.counted
	d.counted = d.size()
	if d.use == nil && d.counted > 0 {
		d.use = m.filledDirs.PushBack(d)
	}
}

// dropDir forgets a directory's entries, if any are cached.
func (m *table) dropDir(ino fabric.Ino) {
	if d := m.dirs[ino]; d != nil && d.use != nil {
		m.entries -= d.counted
		m.filledDirs.Remove(d.use)
	}
	delete(m.dirs, ino)
}

// dropAllDirs unlinks each directory, or one that is set aside would keep all the others in memory.
func (m *table) dropAllDirs() {
	for ino := range m.dirs {
		m.dropDir(ino)
	}
}

// trimEntries is called after entries were cached. If there are too many in total, it drops those of the least recently
// used directories. It stops after evictionScan directories, and leaves the rest to the next call.
func (m *table) trimEntries() {
	for i := 0; i < evictionScan && m.entries > max(m.maxEntries, 0); i++ {
		oldest := m.filledDirs.Front().Value.(*directory).ino
		m.dropDir(oldest)
		if m.valid(oldest, rights.D) {
			m.ensureDir(oldest) // we still hold D, so no new grant will recreate it
		}
	}
}

// applyPush caches the names in a Push. Of two values for one name, the one from the later version of the directory
// wins, in whichever order they arrive.
func (m *table) applyPush(ss *Session, p *rights.Push) {
	if ss != m.sess {
		return
	}
	m.updateAttr(&p.Dir)
	if d := m.dirs[p.Ino]; d != nil && p.Dir.Iver >= d.minIver {
		for _, e := range p.Entries {
			d.set(e.Name, entry{ino: e.Ino, cookie: e.Cookie, dirIver: p.Dir.Iver})
			m.recountDir(d)
			m.noteName(e.Ino, p.Ino, e.Name)
		}
		m.trimEntries()
	}
}

// Push caches the new values of names that another node has changed.
func (c *Cache) Push(ss *Session, p *rights.Push) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepLocked(ss, rights.Pushed{Push: *p})
}

// Invalidate suspends the names that another node is about to change.
func (c *Cache) Invalidate(ss *Session, v *rights.Invalidation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepLocked(ss, rights.Invalidated{Invalidation: *v})
}

// handleInvalidationLocked acknowledges an Invalidation once observers have dropped its names. Each invalidation makes
// a writer wait for this node, so we keep D only while the directory is in use, and longer if it is expensive to list.
func (c *Cache) handleInvalidationLocked(ss *Session, v rights.Invalidation) {
	ack := rights.Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change}
	if d := c.table.dirs[v.Ino]; d != nil {
		d.invalidated = true
		d.foreignChanges++
		d.nextCookieValid, d.startedEmpty = false, false // the other node may use cookies that no Push shows
		if d.idleDeltas++; d.idleDeltas <= c.cfg.IdleDeltas+len(d.entries)/c.cfg.Page && len(d.entries) < c.cfg.Inodes {
			ack.Kept = rights.R | rights.D
		}
	}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: v.Ino}}
	for _, name := range v.Names {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: v.Ino, Name: name})
	}
	c.env.Go(func() { c.handler.Invalidate(ss, keys, ack) })
}

// A directory that this node has just made at the hub is usually filled next, as by a checkpoint. While it has its first
// version it is empty, so the node need not ask for its names, its listing or its next cookie.

// firstIver is the version of an inode that has never changed.
const firstIver = 1

// rightsForStat returns the rights to ask for when an inode's attributes are needed.
func (m *table) rightsForStat(ino fabric.Ino) rights.Right {
	if n := m.inodes[ino]; n != nil && n.origin == justMade {
		return rights.R | rights.D
	}
	return rights.R
}

// completeIfEmpty is called when the state that came with a grant of D is stored. It takes a new directory for listed, unless
// a change of it is known, announced or in flight.
func (m *table) completeIfEmpty(ino fabric.Ino, flying *inflight) {
	n := m.inodes[ino]
	if n == nil || n.origin != justMade {
		return
	}
	n.origin = madeHere
	d := m.dir(ino)
	if d == nil || d.invalidated || d.ownChanges > 0 || flying.dirs[ino] > 0 || m.sess.ivers.newest(ino) != firstIver {
		return
	}
	d.setEmpty()
}

// setEmpty records that the directory has never had an entry.
func (d *directory) setEmpty() {
	d.complete = true
	d.nextCookie = fabric.FirstCookie
	d.nextCookieValid = true
}
