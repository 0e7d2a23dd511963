package names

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
// table's lock, and changes wait in a list meanwhile. The table's lock guards an entryOrder.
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
	if o == nil {
		return nil
	}
	o.catchUp()
	switch {
	case o.tree != nil:
		c.applyTo(o.tree)
	case len(o.waiting) == maxWaitingChanges:
		return nil
	default:
		o.waiting = append(o.waiting, c)
	}
	return o
}

// catchUp takes over the result of the first sort, if there is one.
func (o *entryOrder) catchUp() {
	if o.first != nil && o.first.done.Load() {
		o.tree = o.first.treeAfter(o.waiting)
		o.first = nil
		o.waiting = nil
	}
}

// list returns the entries as they are now. Later changes copy the parts of the tree that they touch.
func (o *entryOrder) list() *EntryList {
	o.catchUp()
	if o.tree != nil {
		return &EntryList{tree: o.tree.Clone()}
	}
	return &EntryList{first: o.first, changes: o.waiting}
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

// EntryList is the entries that a directory had at one moment, for one caller. The zero value is empty.
type EntryList struct {
	tree    *entryTree
	first   *firstSort // if not nil, tree is yet to be made from it and the changes
	changes []entryChange
}

// IsSorted reports whether Sort has nothing to do.
func (l *EntryList) IsSorted() bool { return l.first == nil }

// Sort does the slow part of From. It does not use the table, so the caller should not hold the table's lock.
func (l *EntryList) Sort() {
	if !l.IsSorted() {
		*l = EntryList{tree: l.first.treeAfter(l.changes)}
	}
}

// From yields the entries from a position on, which must be of the list's order. It calls Sort.
func (l *EntryList) From(pos fabric.Pos) iter.Seq2[string, Binding] {
	l.Sort()
	return func(yield func(string, Binding) bool) {
		visit := func(e namedEntry) bool { return yield(e.name, Binding{e.ino, e.cookie}) }
		switch {
		case l.tree == nil:
		case pos.ByName:
			l.tree.AscendGreaterOrEqual(namedEntry{name: pos.At}, visit)
		case pos.After < math.MaxUint64:
			l.tree.AscendGreaterOrEqual(namedEntry{cookie: pos.After + 1}, visit)
		}
	}
}
