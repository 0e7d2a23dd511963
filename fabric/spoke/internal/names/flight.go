package names

import (
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// changing counts the commands in flight by what they may change. The hub may have applied a command, and other sites may have
// seen it, before its reply arrives. Until then the affected entries may be out of date, so we ask the hub instead.
type changing struct {
	names   env.Counts[Name]
	dirs    env.Counts[fabric.Ino] // directories in which a name may change
	attrs   env.Counts[fabric.Ino] // mode, owner, times, links, extended attributes
	unlinks int                    // commands that remove a name; only the hub knows of which inode
}

func newChanging() changing {
	return changing{names: env.Counts[Name]{}, dirs: env.Counts[fabric.Ino]{}, attrs: env.Counts[fabric.Ino]{}}
}

// add adds by to the counts of everything that a command may change.
func (c *changing) add(f *Flight, by int) {
	for _, at := range f.names {
		c.names.Add(at, by)
		c.dirs.Add(at.Dir, by)
	}
	for _, ino := range f.attrs {
		c.attrs.Add(ino, by)
	}
	if f.unlinks {
		c.unlinks += by
	}
}

// Flight describes one command in flight.
type Flight struct {
	ops     []namespace.Op
	names   []Name
	attrs   []fabric.Ino
	unlinks bool
	before  map[fabric.Ino]*Dir // the directories cached when it was sent; its result applies only to these
}

// ChangedBy returns the entries that an op may change.
func ChangedBy(op namespace.Op) (names []Name) {
	for _, e := range namespace.FootprintOf(op).Entries {
		names = append(names, Name{e.Dir, e.Name})
	}
	return names
}

// BeginFlight hides all that a command may change, until FinishFlight.
func (t *Table) BeginFlight(ops []namespace.Op) *Flight {
	f := &Flight{ops: ops, before: map[fabric.Ino]*Dir{}}
	for _, op := range ops {
		for _, at := range ChangedBy(op) {
			f.names = append(f.names, at)
			d := t.dirs[at.Dir]
			if d == nil {
				continue
			}
			f.before[at.Dir] = d
			d.ownChanges++
			if ino := d.At(at.Name).Ino; ino != 0 { // this inode may lose the name, or gain another
				f.attrs = append(f.attrs, ino)
			}
		}
		touched := namespace.FootprintOf(op)
		if touched.Inode != 0 {
			f.attrs = append(f.attrs, touched.Inode)
		}
		if touched.Holders != nil {
			f.unlinks = true
		}
		if clone, ok := op.(*namespace.Clone); ok { // unlike a publish, it changes what the table shows
			f.attrs = append(f.attrs, clone.Dst)
		}
	}
	t.changing.add(f, 1)
	return f
}

// FinishFlight applies the results of a command. results is nil if its outcome is unknown.
func (t *Table) FinishFlight(ss *Session, f *Flight, results []namespace.OpResult) {
	t.changing.add(f, -1)
	if results == nil {
		t.forgetTouched(f.ops)
		return
	}
	t.applyResults(ss, f.before, f.ops, results)
	for i := range min(len(f.ops), len(results)) {
		if results[i].Code == fabric.OK {
			t.forgetReplaced(f.ops[i])
		}
	}
}

// Touched returns the inodes whose names or attributes a command may change. The command may remove a name that is not
// cached, so it also returns those of some candidates that may have such a name.
func (t *Table) Touched(f *Flight, candidates iter.Seq[fabric.Ino]) (inos []fabric.Ino) {
	inos = slices.Clone(f.attrs)
	for _, at := range f.names {
		inos = append(inos, at.Dir)
		if !f.unlinks || t.Dir(at.Dir).Knows(at.Name) {
			continue
		}
		for ino := range candidates {
			if t.mayHaveName(ino, at) {
				inos = append(inos, ino)
			}
		}
	}
	return inos
}

// mayHaveName reports whether an inode may have a name. It returns false only under W, which keeps other nodes from giving it one.
func (t *Table) mayHaveName(ino fabric.Ino, at Name) bool {
	n := t.inodes[ino]
	switch {
	case !n.IsValid() || !t.Valid(ino, rights.W):
		return true
	case n.state.Nlink == 0 || n.IsDir() && n.state.Parent != at.Dir:
		return false
	case !n.IsDir() && n.state.Nlink > 1:
		return true
	}
	last, cached := t.Name(n.parent, n.name)
	isElsewhere := cached && last.Ino == ino
	return !isElsewhere
}

// MayBeChanging reports whether a command in flight may change any of some inodes.
func (t *Table) MayBeChanging(inos []fabric.Ino) bool {
	return t.changing.unlinks > 0 || slices.ContainsFunc(inos, func(ino fabric.Ino) bool {
		return t.changing.dirs[ino] > 0 || t.changing.attrs[ino] > 0
	})
}

// isDirChanging reports whether this node or another is changing any name in a directory.
func (t *Table) isDirChanging(dir fabric.Ino) bool {
	return t.changing.dirs[dir] > 0 || t.sess.Rights.Suspended(dir)
}

// isNameChanging reports whether this node or another is changing a name.
func (t *Table) isNameChanging(dir fabric.Ino, name string) bool {
	return t.changing.names[Name{dir, name}] > 0 || t.sess.Rights.NameSuspended(dir, name)
}

// forgetTouched drops the directories that ops with an unknown outcome may have changed.
func (t *Table) forgetTouched(ops []namespace.Op) {
	for _, op := range ops {
		for _, at := range ChangedBy(op) {
			t.dropDir(at.Dir)
			if n := t.inodes[at.Dir]; n != nil {
				n.Invalidate()
				n.origin = min(n.origin, madeHere)
			}
		}
	}
}
