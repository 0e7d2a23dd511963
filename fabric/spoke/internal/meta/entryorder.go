package meta

import (
	"iter"
	"math"
	"sync"
	"sync/atomic"

	"github.com/google/btree"

	"github.com/spokefs/spokefs/fabric"
)

// entryOrder keeps the entries of a complete directory in one order, so that a page of a listing costs the same however
// large and busy the directory is. Sorting a million names takes seconds, so the first listing does that without the
// cache's lock, and changes wait in a list meanwhile. The cache's lock guards an entryOrder.
type entryOrder struct {
	first   *firstSort // nil once tree is set
	waiting []entryChange
	tree    *entryTree
}

type entryTree = btree.BTreeG[namedEntry]

// entryChange is a name's old and new entry. Either may be an absence.
type entryChange struct {
	name     string
	old, new entry
}

func (c entryChange) applyTo(tree *entryTree) {
	if c.old.ino != 0 {
		tree.Delete(namedEntry{c.name, c.old})
	}
	if c.new.ino != 0 {
		tree.ReplaceOrInsert(namedEntry{c.name, c.new})
	}
}

// newEntryOrder copies the entries.
func newEntryOrder(entries map[string]entry, byName bool) *entryOrder {
	first := &firstSort{byName: byName, unsorted: make([]namedEntry, 0, len(entries))}
	for name, e := range entries { // order does not matter: sorted later
		if e.ino != 0 {
			first.unsorted = append(first.unsorted, namedEntry{name, e})
		}
	}
	return &entryOrder{first: first}
}

// maxWaitingChanges bounds the work of catching up after the first sort, which holds the lock.
const maxWaitingChanges = 64 << 10

// after returns the order after a change, or nil if it must be made again. o may be nil.
func (o *entryOrder) after(c entryChange) *entryOrder {
	switch {
	case o == nil:
	case o.catchUp():
		c.applyTo(o.tree)
	case len(o.waiting) == maxWaitingChanges:
		return nil
	default:
		o.waiting = append(o.waiting, c)
	}
	return o
}

// catchUp takes over the result of the first sort, and reports whether there is one.
func (o *entryOrder) catchUp() bool {
	if o.first != nil && o.first.done.Load() {
		o.tree = o.first.treeAfter(o.waiting)
		o.first = nil
		o.waiting = nil
	}
	return o.tree != nil
}

// list returns the entries as they are now. Later changes copy the parts of the tree that they touch.
func (o *entryOrder) list() *entryList {
	if o.catchUp() {
		return &entryList{tree: o.tree.Clone()}
	}
	return &entryList{first: o.first, changes: o.waiting}
}

// firstSort turns a copy of a directory into a tree. It is safe for concurrent use.
type firstSort struct {
	byName bool
	done   atomic.Bool

	mu       sync.Mutex // guards the fields below
	unsorted []namedEntry
	tree     *entryTree
}

// treeDegree gives a tree's nodes up to 63 entries.
const treeDegree = 32

// noFreeNodes spares each small directory a list of its own.
var noFreeNodes = btree.NewFreeListG[namedEntry](0)

// treeAfter returns a tree of its own, with the sorted entries after some changes.
func (s *firstSort) treeAfter(changes []entryChange) *entryTree {
	s.mu.Lock()
	if s.tree == nil {
		s.tree = sortedTree(s.unsorted, s.byName)
		s.unsorted = nil
		s.done.Store(true)
	}
	tree := s.tree.Clone()
	s.mu.Unlock()
	for _, c := range changes {
		c.applyTo(tree)
	}
	return tree
}

func sortedTree(entries []namedEntry, byName bool) *entryTree {
	less := func(a, b namedEntry) bool { return a.cookie < b.cookie || a.cookie == b.cookie && a.name < b.name }
	if byName {
		less = func(a, b namedEntry) bool { return a.name < b.name }
	}
	tree := btree.NewWithFreeListG(treeDegree, less, noFreeNodes)
	for _, e := range entries {
		tree.ReplaceOrInsert(e)
	}
	return tree
}

// entryList is the entries that a directory had at one moment, for one caller. The zero value is empty.
type entryList struct {
	tree    *entryTree
	first   *firstSort // if not nil, tree is yet to be made from it and the changes
	changes []entryChange
}

// from yields the entries from a position on, which must be of the list's order. Call it without the cache's lock.
func (l *entryList) from(pos fabric.Pos) iter.Seq[namedEntry] {
	if l.first != nil {
		*l = entryList{tree: l.first.treeAfter(l.changes)}
	}
	return func(yield func(namedEntry) bool) {
		switch {
		case l.tree == nil:
		case pos.ByName:
			l.tree.AscendGreaterOrEqual(namedEntry{name: pos.At}, yield)
		case pos.After < math.MaxUint64:
			l.tree.AscendGreaterOrEqual(namedEntry{entry: entry{cookie: pos.After + 1}}, yield)
		}
	}
}
