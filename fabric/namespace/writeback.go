package namespace

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Opcodes of write-back: dirty marks (dirty.go), and names that a node changed by itself (step.go).
const (
	opMarkDirty     Opcode = 17
	opMarkClean     Opcode = 18
	opKeepMarks     Opcode = 19
	opAllot         Opcode = 20
	opNextCookie    Opcode = 21
	opReintegrate   Opcode = 22
	opReserveInodes Opcode = 23
	opAcceptLoss    Opcode = 41
)

// MarkDirty sets dirty markers, and fails with Fenced without W. Hold is how long an inode is held once W is lost;
// 0 means until the node returns.
type MarkDirty struct {
	Inos []fabric.Ino
	Hold time.Duration
}

// MarkClean clears the node's dirty markers.
type MarkClean struct{ Inos []fabric.Ino }

// KeepMarks clears the node's dirty markers on the inodes First to Last, except those in Keep, which is sorted. The
// result's Number is how many remain in that range.
type KeepMarks struct {
	First, Last fabric.Ino
	Keep        []fabric.Ino
}

// AcceptLoss clears the dirty markers of those inodes that are held.
type AcceptLoss struct{ Inos []fabric.Ino }

// Allot reserves Allotment numbers for the node's deferred ops, starting at the result's Number.
type Allot struct{}

// NextCookie returns the cookie of a directory's next entry, and changes nothing.
type NextCookie struct{ Dir fabric.Ino }

// Reintegrate applies deferred ops in order, each once, whichever session sends them. The result's Number is how
// many met a conflict. Of ops that were applied before, only the last conflict is counted.
type Reintegrate struct{ Steps []DeferredOp }

// ReserveInodes reserves Inodes in a tree for the node's later deferred creates. The result's Credit is what it
// got, which may be less. Tree 0 ends its reservations in all trees.
type ReserveInodes struct {
	Tree   fabric.Ino
	Inodes int64
}

func (*MarkDirty) opcode() Opcode     { return opMarkDirty }
func (*MarkClean) opcode() Opcode     { return opMarkClean }
func (*KeepMarks) opcode() Opcode     { return opKeepMarks }
func (*AcceptLoss) opcode() Opcode    { return opAcceptLoss }
func (*Allot) opcode() Opcode         { return opAllot }
func (*NextCookie) opcode() Opcode    { return opNextCookie }
func (*Reintegrate) opcode() Opcode   { return opReintegrate }
func (*ReserveInodes) opcode() Opcode { return opReserveInodes }

// newWriteBackOp returns an empty op of that opcode; nil if there is none.
func newWriteBackOp(code Opcode) Op {
	switch code {
	case opMarkDirty:
		return &MarkDirty{}
	case opMarkClean:
		return &MarkClean{}
	case opKeepMarks:
		return &KeepMarks{}
	case opAcceptLoss:
		return &AcceptLoss{}
	case opAllot:
		return &Allot{}
	case opNextCookie:
		return &NextCookie{}
	case opReintegrate:
		return &Reintegrate{}
	case opReserveInodes:
		return &ReserveInodes{}
	}
	return newTreeOp(code)
}

func (m *machine) applyWriteBack(o Op) (res OpResult) {
	switch o := o.(type) {
	case *MarkDirty:
		return m.markDirty(o)
	case *MarkClean:
		return m.markClean(o.Inos)
	case *KeepMarks:
		return m.keepMarks(o)
	case *Allot:
		return m.allot()
	case *NextCookie:
		dir, code := m.dir(o.Dir, &fabric.Change{})
		if code != fabric.OK {
			return OpResult{Code: code}
		}
		return OpResult{Cookie: dir.next}
	case *Reintegrate:
		return m.reintegrate(o)
	case *ReserveInodes:
		return m.reserveInodes(o)
	}
	return OpResult{Code: fabric.Unsupported}
}

func (o *MarkDirty) put(w *writer)  { w.inos(o.Inos); w.int(int64(o.Hold)) }
func (o *MarkDirty) get(r *reader)  { o.Inos, o.Hold = r.inos(), time.Duration(r.int()) }
func (o *MarkClean) put(w *writer)  { w.inos(o.Inos) }
func (o *MarkClean) get(r *reader)  { o.Inos = r.inos() }
func (o *AcceptLoss) put(w *writer) { w.inos(o.Inos) }
func (o *AcceptLoss) get(r *reader) { o.Inos = r.inos() }
func (*Allot) put(*writer)          {}
func (*Allot) get(*reader)          {}
func (o *NextCookie) put(w *writer) { w.uint(uint64(o.Dir)) }
func (o *NextCookie) get(r *reader) { o.Dir = fabric.Ino(r.uint()) }

func (o *ReserveInodes) put(w *writer) { w.uint(uint64(o.Tree)); w.int(o.Inodes) }
func (o *ReserveInodes) get(r *reader) { o.Tree, o.Inodes = fabric.Ino(r.uint()), r.int() }

func (o *KeepMarks) put(w *writer) {
	w.uint(uint64(o.First))
	w.uint(uint64(o.Last))
	w.inos(o.Keep)
}

func (o *KeepMarks) get(r *reader) {
	o.First, o.Last, o.Keep = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.inos()
}

func (o *Reintegrate) put(w *writer) {
	w.uint(uint64(len(o.Steps)))
	for i := range o.Steps {
		w.deferredOp(&o.Steps[i])
	}
}

func (o *Reintegrate) get(r *reader) {
	n := r.count(1)
	if n > MaxSteps {
		r.fail()
		return
	}
	for range n {
		o.Steps = append(o.Steps, r.deferredOp())
	}
}

// AppendStep encodes a deferred op for its node's journal.
func AppendStep(dst []byte, s *DeferredOp) []byte {
	return encode(dst, func(w *writer) { w.deferredOp(s) })
}

// DecodeStep decodes a deferred op. It returns Invalid if p is malformed.
func DecodeStep(p []byte) (DeferredOp, error) { return decode(p, "step", (*reader).deferredOp) }

func (w *writer) deferredOp(s *DeferredOp) {
	w.uint(s.Number)
	w.int(int64(s.At))
	w.uint(s.Base)
	w.bool(s.Open)
	w.bool(s.Marked)
	w.u8(uint8(s.Op.opcode()))
	s.Op.put(w)
}

func (r *reader) deferredOp() DeferredOp {
	s := DeferredOp{Number: r.uint(), At: fabric.Time(r.int()), Base: r.uint(), Open: r.bool(), Marked: r.bool()}
	switch code := Opcode(r.u8()); code {
	case opMake, opLink, opRename, opRemove, opSetAttr:
		s.Op = newOp(code)
		s.Op.get(r)
	default:
		r.fail()
	}
	return s
}
