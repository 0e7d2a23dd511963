package names

import (
	"container/list"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Dir holds one directory's cached entries under D. The reply to a request applies only to the Dir that existed when the
// request was sent, never to a later one, even under the same grant.
type Dir struct {
	entries         map[string]entry
	complete        bool          // names that are not in entries do not exist
	invalidated     bool          // another node has announced a change of it
	ownChanges      uint64        // counts this node's changes, when sent and when answered
	foreignChanges  uint64        // counts those that other nodes have announced
	lastOwnChange   uint64        // Table.replies at the last of them
	minIver         uint64        // nothing here was cached before this version of the directory
	idleDeltas      int           // changes by others since the last use
	nextCookie      fabric.Cookie // cookie of the next new entry
	nextCookieValid bool
	startedEmpty    bool

	// The entries in cookie and name order; nil until a listing needs them.
	byCookie, byName *entryOrder
	partial          *partialListing // nil unless a listing from the start is in progress

	ino     fabric.Ino
	counted int           // its share of Table.entries
	use     *list.Element // its place in Table.filledDirs; nil until it has had an entry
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

// Name identifies a directory entry.
type Name struct {
	Dir  fabric.Ino
	Name string
}

// Binding is what a name meant at one moment. Ino is 0 if the name did not exist.
type Binding struct {
	Ino    fabric.Ino
	Cookie fabric.Cookie
}

// At returns what is cached under a name, or the zero value. d may be nil.
func (d *Dir) At(name string) Binding {
	if d == nil {
		return Binding{}
	}
	e := d.entries[name]
	return Binding{e.ino, e.cookie}
}

// Knows reports whether At is the whole truth about a name. d may be nil.
func (d *Dir) Knows(name string) bool {
	if d == nil {
		return false
	}
	_, cached := d.entries[name]
	return cached || d.complete
}

// IsComplete reports whether all entries are cached. d may be nil.
func (d *Dir) IsComplete() bool { return d != nil && d.complete }

// HasNextCookie reports whether the node knows which cookie the hub would give a new entry.
func (d *Dir) HasNextCookie() bool { return d.nextCookieValid }

// StartedEmpty reports whether the directory had at most one entry when deferring began. Only such a directory gets a dirty
// marker, because a held directory keeps other sites from everything below it. d may be nil.
func (d *Dir) StartedEmpty() bool { return d != nil && d.startedEmpty }

// HasMoreThan reports whether more than n names are cached.
func (d *Dir) HasMoreThan(n int) bool {
	for _, e := range d.entries {
		if e.ino != 0 {
			n--
		}
		if n < 0 {
			return true
		}
	}
	return false
}

// set caches an entry under a copy of name, unless a newer one is cached.
func (d *Dir) set(name string, e entry) {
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

// setEmpty records that the directory has never had an entry.
func (d *Dir) setEmpty() {
	d.complete = true
	d.nextCookie = fabric.FirstCookie
	d.nextCookieValid = true
}

// size returns the number of entries kept for a directory.
func (d *Dir) size() int {
	if d.partial != nil {
		return len(d.entries) + len(d.partial.seen)
	}
	return len(d.entries)
}

// list returns the entries of a complete directory in one order.
func (d *Dir) list(byName bool) *EntryList {
	order := &d.byCookie
	if byName {
		order = &d.byName
	}
	if *order == nil {
		*order = newEntryOrder(d.entries, byName)
	}
	return (*order).list()
}

// Dir returns a directory's cached entries, or nil if D is not valid. It counts as a use.
func (t *Table) Dir(ino fabric.Ino) *Dir {
	d := t.dirs[ino]
	if d == nil || !t.Valid(ino, rights.D) {
		return nil
	}
	t.touchDir(d)
	d.idleDeltas = 0
	return d
}

// KnownDir returns a directory's cached entries, or nil. It checks no right, and does not count as a use.
func (t *Table) KnownDir(ino fabric.Ino) *Dir { return t.dirs[ino] }

// KnownEntries returns the entries of a complete directory by their cookies, whether or not they are valid.
func (t *Table) KnownEntries(dir fabric.Ino) *EntryList {
	d := t.dirs[dir]
	if !d.IsComplete() {
		return &EntryList{}
	}
	return d.list(false)
}

// ensureDir returns the entry cache of a directory on which D was granted, and creates it if necessary.
func (t *Table) ensureDir(ino fabric.Ino) *Dir {
	d := t.dirs[ino]
	if d == nil {
		// One of our own changes that was answered before D arrived may be newer than the state that came with D.
		d = &Dir{ino: ino, entries: map[string]entry{}, lastOwnChange: t.replies, minIver: t.sess.NewestVersion(ino)}
		d.invalidated = t.sess.Rights.Suspended(ino)
		t.dirs[ino] = d
	}
	t.touchDir(d)
	return d
}

// isUnchanged reports whether no change of a directory is known, announced or in flight since D came. d may be nil.
func (t *Table) isUnchanged(d *Dir) bool {
	return d != nil && !d.invalidated && d.ownChanges == 0 && t.changing.dirs[d.ino] == 0
}

// firstIver is the version of an inode that has never changed.
const firstIver = 1

// completeIfEmpty is called when the state that came with a grant of D is stored. A directory that this node has just made at the
// hub is usually filled next, as by a checkpoint. While it has its first version it is empty, so the node need not ask for its
// names, its listing or its next cookie.
func (t *Table) completeIfEmpty(ino fabric.Ino) {
	n := t.inodes[ino]
	if n == nil || n.origin != justMade {
		return
	}
	n.origin = madeHere
	d := t.Dir(ino)
	if t.isUnchanged(d) && t.sess.NewestVersion(ino) == firstIver {
		d.setEmpty()
	}
}
