package spoke

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// directory is what is known of one directory's entries under D. What was asked or sent while one
// record stood says nothing about the next, under the same grant either.
type directory struct {
	entries         map[string]entry
	complete        bool   // what is not in entries is not there
	ownChanges      uint64 // of our own
	lastOwnChange   uint64 // Spoke.answers at the last of them
	lastUsed        uint64
	minIver         uint64        // nothing in it was learnt before this iver of the directory
	idleDeltas      int           // changes by others since the last use
	nextCookie      fabric.Cookie // of the next entry, if numbered
	nextCookieValid bool
	// startedEmpty: it was as good as empty when steps began in it. Only such a directory gets a dirty mark, since
	// one that is held keeps other sites from all below it.
	startedEmpty bool
	// order are the entries' names by cookie and by name, made when first wanted after a change.
	byCookie []namedEntry
	byName   []namedEntry
	partial  *partialListing // nil unless a listing from the start is in progress
}

// entry is a name, or the knowledge that there is none (ino 0). ver is the directory's iver that
// it was learnt at; 0 if from a listing.
type entry struct {
	ino     fabric.Ino
	cookie  fabric.Cookie
	dirIver uint64
}

type namedEntry struct {
	name string
	entry
}

// set learns an entry, under a copy of its name. mu is held.
func (d *directory) set(name string, e entry) {
	d.nextCookie = max(d.nextCookie, e.cookie+1)
	if old, ok := d.entries[name]; ok && old.dirIver > e.dirIver && e.dirIver != 0 {
		return
	}
	d.entries[strings.Clone(name)] = e
	d.byCookie, d.byName = nil, nil
}

// size returns the number of entries kept for a directory.
func (d *directory) size() int {
	if d.partial != nil {
		return len(d.entries) + len(d.partial.seen)
	}
	return len(d.entries)
}

// count is the number of names in a complete directory.
func (d *directory) count() (n int) {
	for _, e := range d.entries {
		if e.ino != 0 {
			n++
		}
	}
	return n
}

// after gives the entries of a complete directory from a place on. mu is held.
func (d *directory) after(from fabric.Pos) []namedEntry {
	d.sort()
	if from.ByName {
		i := sort.Search(len(d.byName), func(i int) bool { return d.byName[i].name >= from.At })
		return d.byName[i:]
	}
	i := sort.Search(len(d.byCookie), func(i int) bool { return d.byCookie[i].cookie > from.After })
	return d.byCookie[i:]
}

// sort makes the orders of a directory's entries. mu is held.
func (d *directory) sort() {
	if d.byCookie != nil {
		return
	}
	for name, e := range d.entries {
		if e.ino != 0 {
			d.byCookie = append(d.byCookie, namedEntry{name, e})
		}
	}
	d.byName = append([]namedEntry(nil), d.byCookie...)
	sort.Slice(d.byCookie, func(i, j int) bool { return d.byCookie[i].cookie < d.byCookie[j].cookie })
	sort.Slice(d.byName, func(i, j int) bool { return d.byName[i].name < d.byName[j].name })
}

// dir gives what is known of a directory, nil if D does not hold. mu is held.
func (m *metaCache) dir(ino fabric.Ino) *directory {
	d := m.dirs[ino]
	if d == nil || !m.valid(ino, rights.D) {
		return nil
	}
	m.tick++
	d.lastUsed, d.idleDeltas = m.tick, 0
	return d
}

// ensureDir begins to know a directory's entries under a D grant. mu is held.
func (m *metaCache) ensureDir(ino fabric.Ino) *directory {
	d := m.dirs[ino]
	if d == nil {
		// A change of our own that was answered before D came may be later than what came with D.
		d = &directory{entries: map[string]entry{}, lastOwnChange: m.replies, minIver: m.sess.ivers.newest(ino)}
		m.dirs[ino] = d
	}
	m.tick++
	d.lastUsed = m.tick
	return d
}

// trimEntries is told that up to n entries were learnt, and forgets those of the least used directories if all
// are too many. It counts them only after an eighth of the limit. mu is held.
func (m *metaCache) trimEntries(n int) {
	if m.uncounted += n; m.uncounted <= m.maxEntries/8 {
		return
	}
	m.uncounted = 0
	over := -m.maxEntries
	var dirs []fabric.Ino
	for ino, d := range m.dirs {
		if d.size() > 0 {
			over, dirs = over+d.size(), append(dirs, ino)
		}
	}
	if over <= 0 {
		return
	}
	slices.SortFunc(dirs, func(a, b fabric.Ino) int { return cmp.Compare(m.dirs[a].lastUsed, m.dirs[b].lastUsed) })
	for ; over > 0; dirs = dirs[1:] {
		over -= m.dirs[dirs[0]].size()
		delete(m.dirs, dirs[0])
		if m.valid(dirs[0], rights.D) {
			m.ensureDir(dirs[0]) // D stays, so no grant will come to do this
		}
	}
}

// applyPush lays a Push over what is known. Of two words on one name that of the later version of the directory
// stands, in whichever order they come. mu is held.
func (m *metaCache) applyPush(ss *session, p *rights.Push) {
	if ss != m.sess {
		return
	}
	m.updateAttr(&p.Dir)
	if d := m.dirs[p.Ino]; d != nil && p.Dir.Iver >= d.minIver {
		for _, e := range p.Entries {
			d.set(e.Name, entry{ino: e.Ino, cookie: e.Cookie, dirIver: p.Dir.Iver})
		}
		m.trimEntries(len(p.Entries))
	}
}
