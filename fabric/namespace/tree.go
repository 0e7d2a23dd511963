package namespace

import "github.com/spokefs/spokefs/fabric"

// Opcodes of ops on whole trees: snapshots, quotas, restores.
const (
	opTakeSnapshot  Opcode = 65
	opDropSnapshot  Opcode = 66
	opSweepSnapshot Opcode = 67
	opSetSchedule   Opcode = 68
	opSetQuota      Opcode = 69
	opDropQuota     Opcode = 70
	opAdopt         Opcode = 71
	opReserve       Opcode = 72
	opReborn        Opcode = 73
	opConfirm       Opcode = 74
	opSaved         Opcode = 75
)

// TakeSnapshot takes a snapshot of the directory Root. It fails with Exist if the name is in use.
type TakeSnapshot struct {
	Name string
	Root fabric.Ino
	Path string // of Root, for display
	Auto bool
}

// DropSnapshot removes a snapshot.
type DropSnapshot struct{ Name string }

// SweepSnapshot deletes at most Max records of a dropped snapshot. It returns NotExist when none are left.
type SweepSnapshot struct{ Max uint32 }

// SetSchedule sets when the hub takes snapshots by itself. Without tiers it takes none.
type SetSchedule struct{ Tiers []Tier }

// SetQuota limits a directory and its descendants; 0 means no limit.
type SetQuota struct {
	Dir    fabric.Ino
	Path   string // for display
	Bytes  int64
	Inodes int64
}

// DropQuota removes the quota of a directory.
type DropQuota struct{ Dir fabric.Ino }

// Adopt moves some inodes to another tree (0 for none) after the quota Of was set or removed. Done marks the last
// batch.
type Adopt struct {
	Of, Tree fabric.Ino
	Inos     []fabric.Ino
	Done     bool
}

// Reserve reserves Bytes in a tree for the session's unpublished writes. The result's Credit is what it got, which
// may be less.
type Reserve struct {
	Tree  fabric.Ino
	Bytes int64
	Least int64 // the smallest useful reservation
}

// Reborn begins a new history after a restore.
type Reborn struct{ History uint64 }

// Confirm records that an operator has confirmed a restore.
type Confirm struct{}

// Saved records when the oldest retained metadata backup was begun.
type Saved struct{ Oldest fabric.Time }

func (*TakeSnapshot) opcode() Opcode  { return opTakeSnapshot }
func (*DropSnapshot) opcode() Opcode  { return opDropSnapshot }
func (*SweepSnapshot) opcode() Opcode { return opSweepSnapshot }
func (*SetSchedule) opcode() Opcode   { return opSetSchedule }
func (*SetQuota) opcode() Opcode      { return opSetQuota }
func (*DropQuota) opcode() Opcode     { return opDropQuota }
func (*Adopt) opcode() Opcode         { return opAdopt }
func (*Reserve) opcode() Opcode       { return opReserve }
func (*Reborn) opcode() Opcode        { return opReborn }
func (*Confirm) opcode() Opcode       { return opConfirm }
func (*Saved) opcode() Opcode         { return opSaved }

// newTreeOp returns an empty op on trees; nil if there is none of that opcode.
func newTreeOp(code Opcode) Op {
	switch code {
	case opTakeSnapshot:
		return &TakeSnapshot{}
	case opDropSnapshot:
		return &DropSnapshot{}
	case opSweepSnapshot:
		return &SweepSnapshot{}
	case opSetSchedule:
		return &SetSchedule{}
	case opSetQuota:
		return &SetQuota{}
	case opDropQuota:
		return &DropQuota{}
	case opAdopt:
		return &Adopt{}
	case opReserve:
		return &Reserve{}
	case opStartImport:
		return &StartImport{}
	case opHaltImport:
		return &HaltImport{}
	case opImportPage:
		return &ImportPage{}
	case opMigrate:
		return &Migrate{}
	case opReborn:
		return &Reborn{}
	case opConfirm:
		return &Confirm{}
	case opSetLimits:
		return &SetLimits{}
	case opAnnounce:
		return &Announce{}
	case opSaved:
		return &Saved{}
	}
	return newCollectOp(code)
}

func (m *machine) applyTree(o Op) OpResult {
	switch o := o.(type) {
	case *TakeSnapshot:
		return m.takeSnapshot(o)
	case *DropSnapshot:
		return m.dropSnapshot(o)
	case *SweepSnapshot:
		return m.sweepSnapshot(o)
	case *SetSchedule:
		return m.setSchedule(o)
	case *SetQuota:
		return m.setQuota(o)
	case *DropQuota:
		return m.dropQuota(o)
	case *Adopt:
		return m.adopt(o)
	case *StartImport:
		return m.startImport(o)
	case *HaltImport:
		return m.haltImport(o)
	case *ImportPage:
		return m.importPage(o)
	case *Migrate:
		return m.migrate(o)
	case *Reborn:
		return m.beginHistory(o)
	case *Confirm:
		return m.confirm()
	case *SetLimits:
		return m.setLimits(o)
	case *Announce:
		return m.announce(o)
	case *Saved:
		return m.saved(o)
	}
	return m.collect(o)
}

func (o *TakeSnapshot) put(w *writer) {
	w.str(o.Name)
	w.uint(uint64(o.Root))
	w.str(o.Path)
	w.bool(o.Auto)
}

func (o *TakeSnapshot) get(r *reader) {
	o.Name, o.Root, o.Path, o.Auto = r.str(), fabric.Ino(r.uint()), r.str(), r.bool()
}

func (o *DropSnapshot) put(w *writer)  { w.str(o.Name) }
func (o *DropSnapshot) get(r *reader)  { o.Name = r.str() }
func (o *SweepSnapshot) put(w *writer) { w.uint(uint64(o.Max)) }
func (o *SweepSnapshot) get(r *reader) { o.Max = r.u32() }

func (o *SetSchedule) put(w *writer) {
	w.uint(uint64(len(o.Tiers)))
	for _, t := range o.Tiers {
		w.tier(t)
	}
}

func (o *SetSchedule) get(r *reader) { o.Tiers = r.tiers() }

func (o *SetQuota) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.str(o.Path)
	w.int(o.Bytes)
	w.int(o.Inodes)
}

func (o *SetQuota) get(r *reader) {
	o.Dir, o.Path, o.Bytes, o.Inodes = fabric.Ino(r.uint()), r.str(), r.int(), r.int()
}

func (o *DropQuota) put(w *writer) { w.uint(uint64(o.Dir)) }
func (o *DropQuota) get(r *reader) { o.Dir = fabric.Ino(r.uint()) }

func (o *Adopt) put(w *writer) {
	w.uint(uint64(o.Of))
	w.uint(uint64(o.Tree))
	w.inos(o.Inos)
	w.bool(o.Done)
}

func (o *Adopt) get(r *reader) {
	o.Of, o.Tree, o.Inos, o.Done = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.inos(), r.bool()
}

func (o *Reserve) put(w *writer) {
	w.uint(uint64(o.Tree))
	w.int(o.Bytes)
	w.int(o.Least)
}

func (o *Reserve) get(r *reader) { o.Tree, o.Bytes, o.Least = fabric.Ino(r.uint()), r.int(), r.int() }

func (o *Reborn) put(w *writer) { w.uint(o.History) }
func (o *Reborn) get(r *reader) { o.History = r.uint() }
func (*Confirm) put(*writer)    {}
func (*Confirm) get(*reader)    {}
func (o *Saved) put(w *writer)  { w.int(int64(o.Oldest)) }
func (o *Saved) get(r *reader)  { o.Oldest = fabric.Time(r.int()) }
