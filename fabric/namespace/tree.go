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

// Ops on whole trees. They are the hub's own, but for Reserve.
type (
	// TakeSnapshot keeps Root, a directory, and all below it as they are now (A45). Exist: there is
	// one of that name.
	TakeSnapshot struct {
		Name string
		Root fabric.Ino
		Path string // of Root, for people
		Auto bool
	}
	// DropSnapshot removes one; SweepSnapshot gives back what it kept, at most Max records at a time, and
	// answers NotExist when nothing is left to do.
	DropSnapshot  struct{ Name string }
	SweepSnapshot struct{ Max uint32 }
	// SetSchedule says when the hub takes snapshots by itself; no tiers: never.
	SetSchedule struct{ Tiers []Tier }
	// SetQuota limits a directory and all below it; 0: no limit. DropQuota ends that. Adopt moves
	// inodes to another tree (0: none) in steps, with what a quota that began or ended is Of; Done
	// says that there are no more.
	SetQuota struct {
		Dir    fabric.Ino
		Path   string // for people
		Bytes  int64
		Inodes int64
	}
	DropQuota struct{ Dir fabric.Ino }
	Adopt     struct {
		Of, Tree fabric.Ino
		Inos     []fabric.Ino
		Done     bool
	}
	// Reserve is a session's own: it may write Bytes into a tree that are not published yet (A25).
	// The result has the Credit that it got, maybe less.
	Reserve struct {
		Tree  fabric.Ino
		Bytes int64
		Least int64 // less is of no use
	}
	// Reborn begins a new history after a restore; Confirm says that an operator found all in order.
	Reborn  struct{ History uint64 }
	Confirm struct{}
	// Saved says when the oldest backup of the metadata was begun that is kept.
	Saved struct{ Oldest fabric.Time }
)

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

// newTreeOp gives an empty op on trees; nil if there is none of that opcode.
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
		return m.reborn(o)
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
