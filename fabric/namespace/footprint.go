package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Footprint describes what a caller's op touches. The state machine derives its checks from it, the hub the rights to
// recall, and the spoke the cache entries to update. Its pointers point into the op.
type Footprint struct {
	Who     *fabric.Cred // nil if the op names no caller
	Entries []Entry      // the names that it adds, removes or replaces
	Inode   fabric.Ino   // an existing inode whose attributes or link count it changes, apart from those in Entries
	Content fabric.Ino   // a file whose content it replaces
	// Holders is set if the inode of the last entry may lose that name. The hub stores there the sessions that may
	// have the inode open.
	Holders *[]fabric.SessionID

	parent fabric.Ino // the directory of a file that is created without a name
}

// Entry is a name that an op changes. Expect is nil if the op can only add it.
type Entry struct {
	Dir    fabric.Ino
	Name   string
	Expect *Expect
}

// FootprintOf returns what an op touches. It is empty for the hub's own ops, and for those that change no names,
// attributes or content. For a Reintegrate, ask about each of its deferred ops.
func FootprintOf(op Op) Footprint {
	switch o := op.(type) {
	case *Make:
		if o.Name == "" {
			return Footprint{Who: &o.Who, parent: o.Dir}
		}
		return Footprint{Who: &o.Who, Entries: []Entry{{o.Dir, o.Name, nil}}}
	case *CopyFile:
		return Footprint{Who: &o.Who, Entries: []Entry{{o.Dir, o.Name, nil}}}
	case *Link:
		return Footprint{Who: &o.Who, Entries: []Entry{{o.Dir, o.Name, nil}}, Inode: o.Ino}
	case *Replace:
		return Footprint{Who: &o.Who, Entries: []Entry{{o.Dir, o.Name, &o.Expect}}, Inode: o.Ino, Holders: &o.Holders}
	case *Rename:
		return Footprint{Who: &o.Who, Entries: []Entry{{o.From, o.Old, &o.Src}, {o.To, o.Name, &o.Dst}}, Holders: &o.Holders}
	case *Remove:
		return Footprint{Who: &o.Who, Entries: []Entry{{o.Dir, o.Name, &o.Expect}}, Holders: &o.Holders}
	case *SetAttr:
		return Footprint{Who: &o.Who, Inode: o.Ino}
	case *SetXattr:
		return Footprint{Who: &o.Who, Inode: o.Ino}
	case *RemoveXattr:
		return Footprint{Who: &o.Who, Inode: o.Ino}
	case *Publish:
		return Footprint{Content: o.Ino}
	case *Clone:
		return Footprint{Content: o.Dst}
	}
	return Footprint{}
}

// Subjects lists the existing inodes whose entries or attributes an op changes. It takes the inodes of the op's names
// from its Expect fields.
func Subjects(o Op) []fabric.Ino { return FootprintOf(o).subjects() }

func (f Footprint) subjects() (all []fabric.Ino) {
	add := func(ino fabric.Ino) {
		if ino != 0 && (len(all) == 0 || all[len(all)-1] != ino) {
			all = append(all, ino)
		}
	}
	for _, e := range f.Entries {
		add(e.Dir)
	}
	add(f.Inode)
	for _, e := range f.Entries {
		if e.Expect != nil {
			add(e.Expect.Ino)
		}
	}
	return all
}

// frozen reports whether the op would change what no op may: an inode of a snapshot, or the name SnapshotDir.
func (f Footprint) frozen() bool {
	return f.Inode.Snapshot() != 0 || f.Content.Snapshot() != 0 || f.parent.Snapshot() != 0 ||
		slices.ContainsFunc(f.Entries, func(e Entry) bool { return e.Dir.Snapshot() != 0 || e.Name == fabric.SnapshotDir })
}
