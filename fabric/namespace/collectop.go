package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// Hub stands for the hub itself where a session is asked for: what it pins stays until it is used
// or until the hub takes it back. No session has this id.
var Hub = fabric.SessionID{15: 1}

// Ops of the collector. Those with a Gen answer Precondition if that is not the collection under way.
type (
	// MarkBegin starts a collection, whose number is the result's Epoch. Precondition: doomed nodes
	// of the last one are not forgotten yet.
	MarkBegin struct{}
	// Doom says that nothing names these nodes.
	Doom struct {
		Gen   uint64
		Nodes []Sum
	}
	// Spare takes that back.
	Spare struct {
		Gen   uint64
		Nodes []Sum
	}
	// Sweep puts all dooms in force. Precondition: a doomed node was named anew.
	Sweep struct{ Gen uint64 }
	// Condemn takes packs out of use in which nothing is alive. Those that were finished or touched
	// since the collection began are left out.
	Condemn struct {
		Gen   uint64
		Packs []uint64
	}
	// RestorePacks takes condemned packs back. All: and the doomed nodes, if no pack is left.
	RestorePacks struct {
		Packs []uint64
		All   bool
	}
	// DeletePacks is the intent to delete condemned packs, logged before the first DELETE.
	DeletePacks struct{ Packs []uint64 }
	// Forget removes doomed nodes, and blobs of packs that are being deleted, from the index.
	Forget struct{ Blobs []Sum }
	// DropPacks forgets deleted packs: the bucket has them no more, and the index nothing in them.
	DropPacks struct{ Packs []uint64 }
	// SetPacks says of packs in use that they are whole, worn or bad.
	SetPacks struct {
		Packs []uint64
		State PackState
	}
	// Drain replaces inline content by a root with the same bytes, which the Hub has pinned.
	Drain struct{ Files []Drained }
)

// Drained is a file whose content has moved into packs.
type Drained struct {
	Ino  fabric.Ino
	Iver uint64 // it must still have
	Root storage.Ref
}

func newCollectOp(code Opcode) Op {
	switch code {
	case opMarkBegin:
		return &MarkBegin{}
	case opDoom:
		return &Doom{}
	case opSpare:
		return &Spare{}
	case opSweep:
		return &Sweep{}
	case opCondemn:
		return &Condemn{}
	case opRestorePacks:
		return &RestorePacks{}
	case opDeletePacks:
		return &DeletePacks{}
	case opForget:
		return &Forget{}
	case opDropPacks:
		return &DropPacks{}
	case opSetPacks:
		return &SetPacks{}
	case opDrain:
		return &Drain{}
	case opRepair:
		return &Repair{}
	}
	return nil
}

func (*MarkBegin) opcode() Opcode    { return opMarkBegin }
func (*Doom) opcode() Opcode         { return opDoom }
func (*Spare) opcode() Opcode        { return opSpare }
func (*Sweep) opcode() Opcode        { return opSweep }
func (*Condemn) opcode() Opcode      { return opCondemn }
func (*RestorePacks) opcode() Opcode { return opRestorePacks }
func (*DeletePacks) opcode() Opcode  { return opDeletePacks }
func (*Forget) opcode() Opcode       { return opForget }
func (*DropPacks) opcode() Opcode    { return opDropPacks }
func (*SetPacks) opcode() Opcode     { return opSetPacks }
func (*Drain) opcode() Opcode        { return opDrain }

func (w *writer) sums(s []Sum) {
	w.uint(uint64(len(s)))
	for i := range s {
		w.raw(s[i][:])
	}
}

func (r *reader) sums() []Sum {
	var out []Sum
	for range r.count(16) {
		out = append(out, Sum(r.raw(16)))
	}
	return out
}

func (w *writer) numbers(s []uint64) {
	w.uint(uint64(len(s)))
	for _, n := range s {
		w.uint(n)
	}
}

func (r *reader) numbers() []uint64 {
	var out []uint64
	for range r.count(1) {
		out = append(out, r.uint())
	}
	return out
}

func (*MarkBegin) put(*writer) {}
func (*MarkBegin) get(*reader) {}

func (o *Doom) put(w *writer)        { w.uint(o.Gen); w.sums(o.Nodes) }
func (o *Doom) get(r *reader)        { o.Gen, o.Nodes = r.uint(), r.sums() }
func (o *Spare) put(w *writer)       { w.uint(o.Gen); w.sums(o.Nodes) }
func (o *Spare) get(r *reader)       { o.Gen, o.Nodes = r.uint(), r.sums() }
func (o *Sweep) put(w *writer)       { w.uint(o.Gen) }
func (o *Sweep) get(r *reader)       { o.Gen = r.uint() }
func (o *Condemn) put(w *writer)     { w.uint(o.Gen); w.numbers(o.Packs) }
func (o *Condemn) get(r *reader)     { o.Gen, o.Packs = r.uint(), r.numbers() }
func (o *DeletePacks) put(w *writer) { w.numbers(o.Packs) }
func (o *DeletePacks) get(r *reader) { o.Packs = r.numbers() }
func (o *Forget) put(w *writer)      { w.sums(o.Blobs) }
func (o *Forget) get(r *reader)      { o.Blobs = r.sums() }
func (o *DropPacks) put(w *writer)   { w.numbers(o.Packs) }
func (o *DropPacks) get(r *reader)   { o.Packs = r.numbers() }

func (o *RestorePacks) put(w *writer) { w.numbers(o.Packs); w.bool(o.All) }
func (o *RestorePacks) get(r *reader) { o.Packs, o.All = r.numbers(), r.bool() }
func (o *SetPacks) put(w *writer)     { w.numbers(o.Packs); w.u8(uint8(o.State)) }
func (o *SetPacks) get(r *reader)     { o.Packs, o.State = r.numbers(), PackState(r.u8()) }

func (o *Drain) put(w *writer) {
	w.uint(uint64(len(o.Files)))
	for _, f := range o.Files {
		w.uint(uint64(f.Ino))
		w.uint(f.Iver)
		w.ref(f.Root)
	}
}

func (o *Drain) get(r *reader) {
	for range r.count(2 + storage.RefLen) {
		o.Files = append(o.Files, Drained{Ino: fabric.Ino(r.uint()), Iver: r.uint(), Root: r.ref()})
	}
}
