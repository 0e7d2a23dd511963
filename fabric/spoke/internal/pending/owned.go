package pending

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// IsDeferrable reports whether everything that op depends on is cached and under W.
func (cs *Changes) IsDeferrable(op namespace.Op) bool {
	owns := cs.Owns
	if _, ok := op.(*namespace.Remove); ok {
		owns = cs.OwnsForRemoval
	}
	for _, at := range names.ChangedBy(op) {
		if !owns(at.Dir) || cs.names.KnownDir(at.Dir) == nil || fabric.CheckName(at.Name) != fabric.OK {
			return false
		}
	}
	switch o := op.(type) {
	case *namespace.Make:
		return o.Name != "" && cs.inoAt(o.Dir, o.Name) == 0
	case *namespace.Link:
		return cs.inoAt(o.Dir, o.Name) == 0 && cs.Owns(o.Ino)
	case *namespace.SetAttr:
		return cs.Owns(o.Ino)
	case *namespace.Remove:
		target := cs.inoAt(o.Dir, o.Name)
		entries := cs.names.KnownDir(target)
		return cs.OwnsForRemoval(target) && (entries == nil || !entries.HasMoreThan(0))
	case *namespace.Rename:
		source, target := cs.inoAt(o.From, o.Old), cs.inoAt(o.To, o.Name)
		if o.Mode == fabric.RenameExchange || source == target {
			return false
		}
		return cs.OwnsFile(source) && (target == 0 || cs.OwnsForRemoval(target))
	}
	return false
}

// ExpectEntries tells an op which inodes its names mean, so that they count among its subjects, and the hub can notice a conflict.
func (cs *Changes) ExpectEntries(op namespace.Op) {
	switch o := op.(type) {
	case *namespace.Remove:
		o.Expect = namespace.Expect{Ino: cs.inoAt(o.Dir, o.Name)}
	case *namespace.Rename:
		o.Src = namespace.Expect{Ino: cs.inoAt(o.From, o.Old)}
		o.Dst = namespace.Expect{Ino: cs.inoAt(o.To, o.Name)}
	}
}

func (cs *Changes) inoAt(dir fabric.Ino, name string) fabric.Ino {
	return cs.names.KnownDir(dir).At(name).Ino
}

// Owns reports whether deferred ops may touch an inode. A directory must be under W and completely cached. Any
// other inode must have been created by a deferred op and been under W ever since, so that no other node has it open.
func (cs *Changes) Owns(ino fabric.Ino) bool {
	if !cs.OwnsForRemoval(ino) {
		return false
	}
	if n := cs.names.Known(ino); !n.IsDir() {
		return n.IsPrivate()
	}
	return cs.names.KnownDir(ino).HasNextCookie()
}

// OwnsFile is Owns for an inode that must not be a directory.
func (cs *Changes) OwnsFile(ino fabric.Ino) bool { return cs.Owns(ino) && !cs.names.Known(ino).IsDir() }

// OwnsForRemoval is Owns for the directory or the target of a removal, which needs less.
func (cs *Changes) OwnsForRemoval(ino fabric.Ino) bool {
	n := cs.names.Known(ino)
	if !n.IsValid() || n.State().Nlink == 0 || !cs.names.IsExclusive(ino) {
		return false
	}
	if n.IsDir() {
		return cs.names.KnownDir(ino).IsComplete()
	}
	return n.IsPrivate() || n.IsClosedElsewhere() && cs.IsRemovable(n)
}

// NeedsW reports whether an inode has deferred ops or a dirty marker.
func (cs *Changes) NeedsW(ino fabric.Ino) bool { return cs.hasOps(ino) || cs.markers.MayHave(ino) }

// IsRemovable reports whether a file has one name and no unpublished changes. Through another name, a stat could miss a
// deferred removal.
func (cs *Changes) IsRemovable(n *names.Inode) bool {
	return n.State().Nlink == 1 && !n.IsDirty() && !cs.NeedsW(n.Ino)
}
