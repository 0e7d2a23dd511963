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

// StartImport begins a listing of the source, or continues an unfinished one. It fails with Invalid for a bad spec,
// and with TooBig if there are MaxImports others.
//
// Later ops of the import fail with Precondition unless their Step is the import's. So each takes effect once, and
// none after an operator has intervened. They fail with Held if one of their inodes is held.
type StartImport struct{ Spec ImportSpec }

// HaltImport records why an import is failing. With Pause, the import stops until the next StartImport.
type HaltImport struct {
	ID    ImportID
	Error string
	Pause bool
}

// ImportPage updates the tree from the source's keys up to After. It fails with Precondition if it would change an
// inode that is not in Marked. After Quota, only some of the changes were made and the cursor has not moved.
type ImportPage struct {
	ID      ImportID
	Step    uint64
	Changes []ObjectChange // in the order of their keys
	Marked  []Marked       // in the order of their inodes
	Listed  int64          // objects that the page covers, changed or not
	Bytes   int64          // in them
	After   string
	Last    bool // no key follows
}

// Migrate gives imported files the roots of their copies in packs. Attributes and versions do not change.
type Migrate struct {
	ID      ImportID
	Step    uint64
	Session fabric.SessionID // which has pinned the roots
	Files   []Migration
	After   string // the last record examined; empty at the end of a pass
}

// ObjectChange is an object that is new, changed or gone since the last listing.
type ObjectChange struct {
	Key   string // without the import's prefix
	Gone  bool   // if set, the remaining fields are zero
	ETag  string
	Size  int64
	Mtime fabric.Time
	Root  storage.Ref // external; zero for an empty object
}

// Marked is an inode whose rights have been recalled, and the sessions that may have it open.
type Marked struct {
	Ino     fabric.Ino
	Holders []fabric.SessionID
}

// Migration is a file whose content moves from its source into packs.
type Migration struct {
	Ino  fabric.Ino
	Kept uint32      // seq of the snapshot that has this version of the inode; 0 for the live one
	From storage.Ref // external
	To   storage.Ref // zero if the object could not be read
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
