package markers

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// perOp limits the inodes in one op about markers.
const perOp = 4096

// Requests returns the ops for a session's oldest changes that the hub does not have. It returns the same again until ApplyResult.
func (t *Table) Requests(ss *Session) (ops []namespace.Op) {
	if len(ss.toMark) > 0 {
		op := &namespace.MarkDirty{Hold: t.markers[ss.toMark[0]].hold}
		for _, ino := range ss.toMark {
			if len(op.Inos) == perOp || t.markers[ino].hold != op.Hold {
				break
			}
			op.Inos = append(op.Inos, ino)
		}
		ops = append(ops, op)
	}
	if n := min(len(ss.toClear), perOp); n > 0 {
		ops = append(ops, &namespace.MarkClean{Inos: slices.Clone(ss.toClear[:n])})
	}
	if t.IsSweeping() && t.sweep.history == ss.History {
		ops = append(ops, KeepOnly(slices.Sorted(maps.Keys(t.markers)), t.sweep.next))
	}
	return ops
}

// ApplyResult records the hub's reply to an op of Requests. It ignores other ops.
func (t *Table) ApplyResult(ss *Session, op namespace.Op, code fabric.Code) {
	switch op := op.(type) {
	case *namespace.MarkDirty:
		ss.toMark = ss.toMark[len(op.Inos):]
		for _, ino := range op.Inos {
			t.noteAnswer(ss, ino, code == fabric.OK)
		}
	case *namespace.MarkClean:
		ss.toClear = ss.toClear[len(op.Inos):]
		for _, ino := range op.Inos {
			if t.State(ss, ino) == Clearing {
				delete(t.markers, ino)
			}
		}
	case *namespace.KeepMarks:
		t.advanceSweep(ss, op)
	}
}

// NeedJournalSync reports whether ops set or clear a marker, or change a marked file. A replay applies a marked file's journal
// over whatever the hub has, so the hub must never be ahead of the journal or its copy.
func (t *Table) NeedJournalSync(ops []namespace.Op) bool {
	return len(t.markers) > 0 && slices.ContainsFunc(ops, t.concernsMarker)
}

func (t *Table) concernsMarker(op namespace.Op) bool {
	switch o := op.(type) {
	case *namespace.MarkDirty, *namespace.MarkClean:
		return true
	case *namespace.Ordered:
		return len(o.Promises) > 0
	case *namespace.Publish:
		return t.MayHave(o.Ino)
	case *namespace.Clone:
		return t.MayHave(o.Dst)
	case *namespace.SetAttr:
		return t.MayHave(o.Ino)
	}
	return false
}

// sweep is the progress of BeginSweep.
type sweep struct {
	history uint64 // of the restored hub; 0 if there is nothing to clear
	next    fabric.Ino
}

// BeginSweep clears the markers that a restore has brought back. The node has forgotten them, so their files would be held for good.
func (t *Table) BeginSweep(history uint64) { t.sweep = sweep{history: history} }

// IsSweeping reports whether the hub may still have markers from before a restore.
func (t *Table) IsSweeping() bool { return t.sweep.history != 0 }

func (t *Table) advanceSweep(ss *Session, op *namespace.KeepMarks) {
	switch {
	case t.sweep.history != ss.History: // the hub has been restored again
	case op.Last == LastIno:
		t.sweep = sweep{}
	default:
		t.sweep.next = op.Last + 1
	}
}

// LastIno ends the last op of KeepOnly.
const LastIno = ^fabric.Ino(0)

// KeepOnly returns an op that clears this node's markers from the inode first on, except those in keep, which is sorted.
// If keep is long, the op ends before the last inode, and another must follow.
func KeepOnly(keep []fabric.Ino, first fabric.Ino) *namespace.KeepMarks {
	from, _ := slices.BinarySearch(keep, first)
	op := &namespace.KeepMarks{First: first, Last: LastIno, Keep: keep[from:]}
	if len(op.Keep) > perOp {
		op.Last = op.Keep[perOp] - 1
		op.Keep = op.Keep[:perOp]
	}
	return op
}
