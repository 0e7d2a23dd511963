// Package names has the inodes and directory entries that a node has cached, and decides whether they may be used.
//
// The invariant: a cached value is served only while a right of the current session covers it, and no command in flight may
// change it. Methods that ignore that say so, or have Known or Last in their names. The rules are in docs/internals/coherence.md.
//
// The package does no I/O, and a Table is not safe for concurrent use.
package names

import (
	"container/list"
	"context"
	"iter"
	"maps"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/recent"
)

// Config has the limits of a Table. The fields are those of spoke.Config, which describes them.
type Config struct {
	Inodes, Entries, IdleDeltas, Page int
}

// Table has the cached inodes and entries of one namespace.
type Table struct {
	cfg   Config
	now   func() fabric.Instant
	evict func()

	sess     *Session // whose rights cover the table
	inodes   map[fabric.Ino]*Inode
	dirs     map[fabric.Ino]*Dir
	changing changing
	// unchecked has the directories of earlier terms that are still to be checked.
	unchecked map[fabric.Ino]uncheckedDir

	byUse      useList
	filledDirs list.List // the directories that have had entries, the least recently used first
	uses       uint64
	entries    int    // the sizes of all directories in dirs
	payload    int    // the bytes of all inodes' parts that vary in size
	replies    uint64 // counts the results of this node's own changes
}

// New returns an empty table, which needs SetSession. It calls evict when it is overfull; evict should remove its Victims.
func New(cfg Config, now func() fabric.Instant, evict func()) *Table {
	return &Table{
		cfg: cfg, now: now, evict: evict,
		inodes: map[fabric.Ino]*Inode{}, dirs: map[fabric.Ino]*Dir{}, changing: newChanging(),
	}
}

// Session is what the hub has granted and reported in one session.
type Session struct {
	Ctx    context.Context // ends with the session
	Rights *rights.Cache

	// versions has the newest version that the hub has recently reported for each inode, cached or not. Replies can overtake each
	// other. An older version is correct for the call that asked, but must not be cached under a right that has come since.
	versions recent.Map[fabric.Ino, uint64]
}

// NewSession returns a session without rights.
func NewSession(ctx context.Context, epoch uint64) *Session {
	const remembered = 64 << 10 // far more inodes than the hub reports during one round trip
	return &Session{
		Ctx: ctx, Rights: rights.NewCache(epoch, rights.CacheConfig{}), versions: recent.Map[fabric.Ino, uint64]{Limit: remembered},
	}
}

// NewestVersion returns the newest version recently seen of an inode, or 0.
func (ss *Session) NewestVersion(ino fabric.Ino) uint64 { return ss.versions.Get(ino) }

// observe records the version in a. It returns false if it has seen a newer one.
func (ss *Session) observe(a *fabric.Attr) (newest bool) {
	if a.Iver < ss.NewestVersion(a.Ino) {
		return false
	}
	ss.versions.Put(a.Ino, a.Iver)
	return true
}

// Holds reports whether the session has been granted any of some rights on an inode, whatever the state of its lease.
func (ss *Session) Holds(ino fabric.Ino, any rights.Right) bool {
	right, _ := ss.Rights.Right(ino)
	return right&any != 0
}

// SetSession makes a session's rights those that cover the table.
func (t *Table) SetSession(ss *Session) { t.sess = ss }

// Valid reports whether a right may be used now.
func (t *Table) Valid(ino fabric.Ino, r rights.Right) bool {
	return t.sess.Rights.Valid(t.now(), ino, r)
}

// IsExclusive reports whether W is usable and not being recalled. It also checks R, which is invalid while the Push for another
// node's last change is missing.
func (t *Table) IsExclusive(ino fabric.Ino) bool {
	return t.sess.Ctx.Err() == nil && t.Valid(ino, rights.R|rights.W) && !t.sess.Rights.Recalled(ino)
}

// Known returns the record of an inode, or nil. It checks no right, and does not count as a use.
func (t *Table) Known(ino fabric.Ino) *Inode { return t.inodes[ino] }

// AllKnown returns all records, in any order.
func (t *Table) AllKnown() iter.Seq[*Inode] { return maps.Values(t.inodes) }

// Ensure returns the record of an inode, and creates it if there is none. It checks no right.
func (t *Table) Ensure(ino fabric.Ino) *Inode {
	n := t.inodes[ino]
	if n != nil {
		t.Touch(n)
		return n
	}
	t.uses++
	n = &Inode{Ino: ino}
	t.inodes[ino] = n
	t.byUse.push(n)
	if t.overfull() {
		t.evict() // never evicts n, which is the newest
	}
	return n
}

// Touch records a use of n.
func (t *Table) Touch(n *Inode) {
	t.uses++
	t.byUse.moveToNewest(n)
}

// Uses returns a number that changes whenever the table is used.
func (t *Table) Uses() uint64 { return t.uses }

// ForgetAll drops all cached names and attributes.
func (t *Table) ForgetAll() {
	t.ForgetUnchecked()
	t.dropAllDirs()
	for _, n := range t.inodes {
		n.validity = stateOutdated
		n.ownership = mayBeShared
	}
}

// ForgetVersions follows a restore of the hub. The cached versions would outrank the hub's, and so bring back what it has lost.
func (t *Table) ForgetVersions() {
	for _, n := range t.inodes {
		n.state.Iver = 0
		if n.File != nil {
			n.File.ForgetVersion()
		}
	}
}
