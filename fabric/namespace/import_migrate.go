package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// A migration scans inodes rather than keys, because clones and snapshots also refer to objects. Those may appear
// behind the cursor, so it ends only after a pass that finds nothing to move.

// Migrate gives imported files the roots of their copies in packs. Attributes and versions do not change.
type Migrate struct {
	ID      ImportID
	Step    uint64
	Session fabric.SessionID // which has pinned the roots
	Files   []Migration
	After   string // the last record examined; empty at the end of a pass
}

func (*Migrate) opcode() Opcode { return opMigrate }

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

// Migration is a file whose content moves from its source into packs.
type Migration struct {
	Ino  fabric.Ino
	Kept uint32      // seq of the snapshot that has this version of the inode; 0 for the live one
	From storage.Ref // external
	To   storage.Ref // zero if the object could not be read
}

// Bounds of one Migrate.
const (
	migrateRecords = 64 << 10 // inodes looked at
	migrateFiles   = 1024
	migrateBytes   = 256 << 20 // exceeded by the last file
)

// PlanMigration finds the next files whose content is still at an import's source. The caller fills in Session and each
// To. v must not be a WithPast view.
func PlanMigration(v kv.View, i *Import) *Migrate {
	op := &Migrate{ID: i.ID(), Step: i.Step}
	records, bytes := 0, int64(0)
	for k, f := range versions(v, i.After) {
		if f.From.External() {
			if o, ok := GetObject(v, f.From.Address().Object); ok && o.Import == op.ID {
				op.Files, bytes = append(op.Files, f), bytes+o.Size
			}
		}
		if records++; records == migrateRecords || len(op.Files) == migrateFiles || bytes >= migrateBytes {
			op.After = string(k)
			break
		}
	}
	return op
}

// versions returns the inode records after a key, both those of snapshots and the live ones.
func versions(v kv.View, cursor string) iter.Seq2[[]byte, Migration] {
	return func(yield func([]byte, Migration) bool) {
		for _, kind := range [][]byte{{keyKept, keyInode}, {keyInode}} { // in the order of keys
			from, to := max(string(kind), cursor+"\x00"), after(kind)
			if from >= string(to) {
				continue
			}
			for k, p := range v.Scan([]byte(from), to) {
				key, f := k, Migration{}
				if k[0] == keyKept {
					key, f.Kept = splitKept(k)
				}
				f.Ino = fabric.Ino(binary.BigEndian.Uint64(key[1:]))
				if n := f.decode(p); n != nil {
					f.From = n.Content.Root
				}
				if !yield(k, f) {
					return
				}
			}
		}
	}
}

// key returns the key of the file's record.
func (f *Migration) key() []byte {
	if f.Kept != 0 {
		return keptKey(inoKey(keyInode, f.Ino), f.Kept)
	}
	return inoKey(keyInode, f.Ino)
}

// decode reads the value of that record; nil if there is no inode.
func (f *Migration) decode(p []byte) *node {
	if len(p) == 0 {
		return nil
	}
	if f.Kept != 0 {
		p = p[1:]
	}
	n, err := decode(p, "inode's record", (*reader).node)
	if err != nil {
		damaged(f.key())
	}
	return n
}

func (m *machine) migrate(o *Migrate) OpResult {
	job, ok := GetImport(m.v, o.ID)
	if !ok || job.Step != o.Step {
		return OpResult{Code: fabric.Precondition}
	}
	if slices.ContainsFunc(o.Files, func(f Migration) bool { return dirtyElsewhere(m.v, "", f.Ino) }) {
		return OpResult{Code: fabric.Held}
	}
	for i := range o.Files {
		f := &o.Files[i]
		if f.To.IsZero() {
			job.Unreadable++
			continue
		}
		job.moved = true // so that the next pass tries again
		if size, ok := m.reroot(f, o.Session); ok {
			job.Migrated++
			job.MigratedBytes += size
		}
	}
	switch job.After, job.Error = o.After, ""; {
	case o.After != "":
	case job.moved:
		job.moved, job.Unreadable = false, 0
	default:
		job.Stage = ImportDone
	}
	m.advance(&job)
	return OpResult{}
}

// reroot applies one Migration. The bytes stay the same, so no snapshot needs the old record.
func (m *machine) reroot(f *Migration, by fabric.SessionID) (size int64, ok bool) {
	p, _ := m.raw.Get(f.key())
	n := f.decode(p)
	if n == nil || n.Content.Root != f.From || !Pinned(m.v, by, f.To) {
		return 0, false
	}
	if n.Content.Root = f.To; m.checkContent(&n.Content) != fabric.OK {
		return 0, false
	}
	if p = encode(nil, func(w *writer) { w.node(n) }); f.Kept != 0 {
		p = keptValue(p, true)
	}
	m.raw.Set(f.key(), p)
	id := f.From.Address().Object
	if o, ok := GetObject(m.v, id); ok {
		o.Root = f.To
		m.putObject(id, &o)
	}
	return n.Size, true
}
