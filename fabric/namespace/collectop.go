package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// Hub stands for the hub itself in place of a session ID. Its pins last until they are used or the hub removes them.
var Hub = fabric.SessionID{15: 1}

// MarkBegin starts a collection and returns its number in Epoch. It fails with Precondition while the last one's
// garbage is still in the index. Later ops fail with Precondition unless their Gen is that number.
type MarkBegin struct{}

// Doom lists manifest nodes as garbage.
type Doom struct {
	Gen   uint64
	Nodes []Sum
}

// Spare takes manifest nodes off the garbage list.
type Spare struct {
	Gen   uint64
	Nodes []Sum
}

// Sweep makes the garbage list final. It fails with Precondition if a listed node was referenced again.
type Sweep struct{ Gen uint64 }

// Condemn takes packs without live blobs out of use. It skips those that were finished or referenced since the
// collection began.
type Condemn struct {
	Gen   uint64
	Packs []uint64
}

// RestorePacks returns condemned packs to use. With All, it also clears the garbage list if no condemned pack is
// left.
type RestorePacks struct {
	Packs []uint64
	All   bool
}

// DeletePacks is the intent to delete condemned packs, logged before the first DELETE.
type DeletePacks struct{ Packs []uint64 }

// Forget removes garbage manifest nodes, and blobs of packs that are being deleted, from the index.
type Forget struct{ Blobs []Sum }

// DropPacks forgets packs that are gone from the bucket and the index.
type DropPacks struct{ Packs []uint64 }

// SetPacks sets the state of packs in use to whole, worn or bad.
type SetPacks struct {
	Packs []uint64
	State PackState
}

// Drain replaces inline data with a root that has the same bytes and is pinned by Hub.
type Drain struct{ Files []Drained }

// Drained is a file whose content has moved into packs.
type Drained struct {
	Ino  fabric.Ino
	Iver uint64 // the version that the file must still have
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
