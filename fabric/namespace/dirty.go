package namespace

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MarkDirty sets dirty markers, and fails with Fenced without W. Hold is how long an inode is held once W is lost;
// 0 means until the node returns.
type MarkDirty struct {
	Inos []fabric.Ino
	Hold time.Duration
}

func (*MarkDirty) opcode() Opcode  { return opMarkDirty }
func (o *MarkDirty) put(w *writer) { w.inos(o.Inos); w.int(int64(o.Hold)) }
func (o *MarkDirty) get(r *reader) { o.Inos, o.Hold = r.inos(), time.Duration(r.int()) }

// MarkClean clears the node's dirty markers.
type MarkClean struct{ Inos []fabric.Ino }

func (*MarkClean) opcode() Opcode  { return opMarkClean }
func (o *MarkClean) put(w *writer) { w.inos(o.Inos) }
func (o *MarkClean) get(r *reader) { o.Inos = r.inos() }

// KeepMarks clears the node's dirty markers on the inodes First to Last, except those in Keep, which is sorted. The
// result's Number is how many remain in that range.
type KeepMarks struct {
	First, Last fabric.Ino
	Keep        []fabric.Ino
}

func (*KeepMarks) opcode() Opcode { return opKeepMarks }

func (o *KeepMarks) put(w *writer) {
	w.uint(uint64(o.First))
	w.uint(uint64(o.Last))
	w.inos(o.Keep)
}

func (o *KeepMarks) get(r *reader) {
	o.First, o.Last, o.Keep = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.inos()
}

// AcceptLoss clears the dirty markers of those inodes that are held.
type AcceptLoss struct{ Inos []fabric.Ino }

func (*AcceptLoss) opcode() Opcode  { return opAcceptLoss }
func (o *AcceptLoss) put(w *writer) { w.inos(o.Inos) }
func (o *AcceptLoss) get(r *reader) { o.Inos = r.inos() }

// DirtyMark is a dirty marker: a node may have acknowledged changes to the inode that the hub does not have. It belongs
// to the node and outlives its sessions. No other node may change the inode meanwhile. If the node also lacks W, so
// that the changes cannot be recalled, the inode is held.
type DirtyMark struct {
	Ino   fabric.Ino
	Node  string
	Hold  time.Duration // how long the inode may be held; 0 means no limit
	Held  bool
	Since fabric.Time // when the inode became held
}

// Overdue reports whether the inode has been held for as long as it may be.
func (d *DirtyMark) Overdue(now fabric.Time) bool {
	return d.Held && d.Hold > 0 && time.Duration(now-d.Since) >= d.Hold
}

// GetDirtyMark reads an inode's dirty marker.
func GetDirtyMark(v kv.View, ino fabric.Ino) (DirtyMark, bool) {
	d, ok := load(v, inoKey(keyDirty, ino), func(r *reader) DirtyMark {
		return DirtyMark{Ino: ino, Node: r.str(), Hold: time.Duration(r.int()), Since: fabric.Time(r.int())}
	})
	if ok {
		_, written := GetW(v, ino) // only the marker's node can have W
		d.Held = !written
	}
	return d, ok
}

// DirtyMarks lists all dirty markers, ordered by inode.
func DirtyMarks(v kv.View) iter.Seq[DirtyMark] { return marksOn(v, 0, ^fabric.Ino(0)) }

func marksOn(v kv.View, first, last fabric.Ino) iter.Seq[DirtyMark] {
	return func(yield func(DirtyMark) bool) {
		for k := range v.Scan(inoKey(keyDirty, first), after(inoKey(keyDirty, last))) {
			if d, _ := GetDirtyMark(v, fabric.Ino(number(k[1:]))); !yield(d) {
				return
			}
		}
	}
}

// putMarker stores a dirty marker with the current time, from which a hold counts.
func (m *machine) putMarker(ino fabric.Ino, node string, hold time.Duration) {
	save(m.v, inoKey(keyDirty, ino), func(w *writer) {
		w.str(node)
		w.int(int64(hold))
		w.int(int64(m.c.wall))
	})
}

// ownsMarker reports whether an inode has a dirty marker of this session's node.
func (m *machine) ownsMarker(ino fabric.Ino) bool {
	d, ok := GetDirtyMark(m.v, ino)
	return ok && d.Node == m.sess.Node
}

// dirtyElsewhere reports whether another node has a dirty marker on one of the inodes.
func dirtyElsewhere(v kv.View, node string, inos ...fabric.Ino) bool {
	return slices.ContainsFunc(inos, func(ino fabric.Ino) bool {
		d, ok := GetDirtyMark(v, ino)
		return ok && d.Node != node
	})
}

func (m *machine) hasW(ino fabric.Ino) bool {
	owner, ok := GetW(m.v, ino)
	return ok && owner == m.sess.ID
}

func (m *machine) markDirty(o *MarkDirty) OpResult {
	if o.Hold < 0 {
		return OpResult{Code: fabric.Invalid}
	}
	if slices.ContainsFunc(o.Inos, func(ino fabric.Ino) bool { return !m.hasW(ino) }) {
		return OpResult{Code: fabric.Fenced}
	}
	for _, ino := range o.Inos {
		m.putMarker(ino, m.sess.Node, o.Hold)
	}
	return OpResult{}
}

func (m *machine) keepMarks(o *KeepMarks) OpResult {
	if o.First > o.Last || !slices.IsSorted(o.Keep) {
		return OpResult{Code: fabric.Invalid}
	}
	res := m.clearMarkers(o)
	for d := range marksOn(m.v, o.First, o.Last) {
		if d.Node == m.sess.Node {
			res.Number++
		}
	}
	return res
}

// clearMarkers applies an op that clears dirty markers, and undoes the changes that rely on the promises that it breaks.
func (m *machine) clearMarkers(op Op) (res OpResult) {
	inos := m.markersClearedBy(op)
	for _, l := range m.brokenLogs(inos) {
		m.undoForGood(l)
		res.Credit++
	}
	nodes := map[string]bool{}
	for _, ino := range inos {
		if d, ok := GetDirtyMark(m.v, ino); ok {
			nodes[d.Node] = true
			m.v.Delete(inoKey(keyDirty, ino))
		}
	}
	for _, node := range slices.Sorted(maps.Keys(nodes)) { // another writer may have removed a promised file
		m.trimUndoLogs(node)
	}
	return res
}

// markersClearedBy returns the inodes whose dirty markers an op clears.
func (m *machine) markersClearedBy(op Op) (inos []fabric.Ino) {
	switch o := op.(type) {
	case *MarkClean:
		return slices.DeleteFunc(slices.Clone(o.Inos), func(ino fabric.Ino) bool { return !m.ownsMarker(ino) })
	case *AcceptLoss:
		for _, ino := range o.Inos {
			if d, _ := GetDirtyMark(m.v, ino); d.Held {
				inos = append(inos, ino)
			}
		}
	case *KeepMarks:
		for d := range marksOn(m.v, o.First, max(o.First, o.Last)) {
			if _, keep := slices.BinarySearch(o.Keep, d.Ino); d.Node == m.sess.Node && !keep {
				inos = append(inos, d.Ino)
			}
		}
	}
	return inos
}

// dirtyMarks checks that dirty markers are on existing inodes that no other node writes.
func (c *checker) dirtyMarks() {
	for d := range DirtyMarks(c.v) {
		if _, ok := GetAttr(c.v, d.Ino); !ok {
			c.report(d.Ino, "is dirty at %s, but gone", d.Node)
		}
		owner, _ := GetW(c.v, d.Ino)
		if s, ok := GetSession(c.v, owner); ok && s.Node != d.Node {
			c.report(d.Ino, "is dirty at %s, and written at %s", d.Node, s.Node)
		}
	}
}
