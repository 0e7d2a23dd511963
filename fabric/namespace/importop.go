package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// Opcodes of imports.
const (
	opStartImport Opcode = 84
	opHaltImport  Opcode = 85
	opImportPage  Opcode = 86
	opMigrate     Opcode = 87
)

// Ops of imports, all the hub's own. Those with a Step answer Precondition, and change nothing, unless
// the import is at that step: so each is carried out once, and none after an operator has spoken. They answer
// Held if an inode of theirs is dirty at a node that is cut off (A26).
type (
	// StartImport begins a listing of the source, or goes on with the one that is unfinished. Invalid:
	// the spec makes no sense; TooBig: there are MaxImports others.
	StartImport struct{ Spec ImportSpec }
	// HaltImport says why an import does not get on; with Pause it rests until the next StartImport.
	HaltImport struct {
		ID    ImportID
		Error string
		Pause bool
	}
	// ImportPage brings the tree in line with the source's keys up to After. Precondition also if it would
	// change an inode that is not in Marked. Quota: only the first changes were made, and the cursor stays.
	ImportPage struct {
		ID      ImportID
		Step    uint64
		Changes []ObjectChange // in the order of their keys
		Marked  []Marked       // in the order of their inodes
		Listed  int64          // objects that the page stands for, changed or not
		Bytes   int64          // in them
		After   string
		Last    bool // no key follows
	}
	// Migrate gives imported files the roots that their bytes have in packs. Attributes and iver stay.
	Migrate struct {
		ID      ImportID
		Step    uint64
		Session fabric.SessionID // which has pinned the roots
		Files   []Migration
		After   string // the last record that was looked at; empty: the pass is over
	}
)

// ObjectChange is an object that is new, changed or gone since the last listing.
type ObjectChange struct {
	Key   string // without the import's prefix
	Gone  bool   // then the rest is zero
	ETag  string
	Size  int64
	Mtime fabric.Time
	Root  storage.Ref // external; zero if Size is
}

// Marked is an inode that no node has a right on, and who may have it open (A30).
type Marked struct {
	Ino     fabric.Ino
	Holders []fabric.SessionID
}

// Migration is a file whose content moves from its source into packs.
type Migration struct {
	Ino  fabric.Ino
	Kept uint32      // seq of the snapshot that keeps this version of the inode; 0: the live one
	From storage.Ref // external
	To   storage.Ref // zero: the object could not be read
}

func (*StartImport) opcode() Opcode { return opStartImport }
func (*HaltImport) opcode() Opcode  { return opHaltImport }
func (*ImportPage) opcode() Opcode  { return opImportPage }
func (*Migrate) opcode() Opcode     { return opMigrate }

func (o *StartImport) put(w *writer) { w.importSpec(&o.Spec) }
func (o *StartImport) get(r *reader) { o.Spec = r.importSpec() }
func (o *HaltImport) put(w *writer)  { w.uint(uint64(o.ID)); w.str(o.Error); w.bool(o.Pause) }
func (o *HaltImport) get(r *reader)  { o.ID, o.Error, o.Pause = ImportID(r.uint()), r.str(), r.bool() }

func (o *ImportPage) put(w *writer) {
	w.uint(uint64(o.ID))
	w.uint(o.Step)
	w.uint(uint64(len(o.Changes)))
	for _, c := range o.Changes {
		w.str(c.Key)
		w.bool(c.Gone)
		w.str(c.ETag)
		w.int(c.Size)
		w.int(int64(c.Mtime))
		w.ref(c.Root)
	}
	w.uint(uint64(len(o.Marked)))
	for _, m := range o.Marked {
		w.uint(uint64(m.Ino))
		w.sessions(m.Holders)
	}
	w.int(o.Listed)
	w.int(o.Bytes)
	w.str(o.After)
	w.bool(o.Last)
}

func (o *ImportPage) get(r *reader) {
	o.ID, o.Step = ImportID(r.uint()), r.uint()
	for range r.count(5 + storage.RefLen) {
		o.Changes = append(o.Changes, ObjectChange{r.str(), r.bool(), r.str(), r.int(), fabric.Time(r.int()), r.ref()})
	}
	for range r.count(2) {
		o.Marked = append(o.Marked, Marked{fabric.Ino(r.uint()), r.sessions()})
	}
	o.Listed, o.Bytes, o.After, o.Last = r.int(), r.int(), r.str(), r.bool()
}

func (o *Migrate) put(w *writer) {
	w.uint(uint64(o.ID))
	w.uint(o.Step)
	w.session(o.Session)
	w.uint(uint64(len(o.Files)))
	for _, f := range o.Files {
		w.uint(uint64(f.Ino))
		w.uint(uint64(f.Kept))
		w.ref(f.From)
		w.ref(f.To)
	}
	w.str(o.After)
}

func (o *Migrate) get(r *reader) {
	o.ID, o.Step, o.Session = ImportID(r.uint()), r.uint(), r.session()
	for range r.count(2 + 2*storage.RefLen) {
		o.Files = append(o.Files, Migration{fabric.Ino(r.uint()), r.u32(), r.ref(), r.ref()})
	}
	o.After = r.str()
}
