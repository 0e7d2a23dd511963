package namespace

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Limits of imports.
const (
	MaxImports   = 4096 // per namespace
	MaxSourceKey = 1024 // bytes, as in S3; also of a bucket's name and of an import's path
	MaxETag      = 256  // bytes
	maxNotes     = 10   // per run
)

// ImportSpec says which objects become which files. Bucket, Prefix and Path identify an import.
type ImportSpec struct {
	Bucket   string
	Prefix   string // of the keys; empty or ending in '/'
	Path     string // replaces Prefix, relative to the root; empty or ending in '/'
	UID, GID uint32 // owner of the new files
	Migrate  bool   // cannot be unset
}

// ImportID names an import.
type ImportID uint64

// ID returns the import's ID.
func (s *ImportSpec) ID() ImportID {
	sum := sha256.Sum256(encode(nil, func(w *writer) { w.str(s.Bucket); w.str(s.Prefix); w.str(s.Path) }))
	return ImportID(binary.BigEndian.Uint64(sum[:]))
}

// Object returns the ID of one version of an imported object. It is a hash and not a counter, because caches outlive a
// restore of the hub.
func (id ImportID) Object(key, etag string, size int64) storage.ObjectID {
	sum := sha256.Sum256(encode(nil, func(w *writer) { w.uint(uint64(id)); w.str(key); w.str(etag); w.int(size) }))
	return storage.ObjectID(sum[:16])
}

// ImportStage is what an import is doing. The values are part of stored formats.
type ImportStage uint8

// The stages, in the order of a run.
const (
	ImportListing ImportStage = iota + 1
	ImportMigrating
	ImportDone
)

// String returns the stage as operators see it.
func (s ImportStage) String() string { return [...]string{"", "listing", "migrating", "done"}[s] }

// Import is an import and the progress of its last run, with everything that a new leader needs to continue.
type Import struct {
	ImportSpec
	ImportOptions
	Began fabric.Time `json:",omitempty"` // the start of the last run, if there are options
	// MovedTo takes the place of Path once the import has followed its renamed directory. Path still identifies the import.
	MovedTo string `json:",omitempty"`

	Stage  ImportStage
	Step   uint64 // counts the import's ops
	After  string // the cursor: a key without the prefix while listing, a record's key while migrating
	Paused bool
	Error  string // why the last attempt failed; empty if it did not

	Listed, Bytes           int64    // objects seen, and their size
	Added, Updated, Removed int64    // files
	Skipped                 int64    // objects that were not imported
	Notes                   []string // the first of those, each with the reason
	Migrated, MigratedBytes int64
	Unreadable              int64 // files that the last pass could not migrate
	moved                   bool  // this pass migrated something, so another must follow

	// Archived counts the listed objects that are in an archive storage class. It is not stored: the hub node that
	// lists the source adds it to its answers, and forgets it when it restarts.
	Archived int64 `json:",omitempty"`
	// Exclude has the patterns of SetExcludes. The hub adds them to its answers.
	Exclude []string `json:",omitempty"`
	// Displaced is the result of ImportDisplaced. The hub adds it to its answers.
	Displaced bool `json:",omitempty"`
}

// Active reports whether the leader has work to do for the import.
func (i *Import) Active() bool { return i.Stage != ImportDone && !i.Paused }

func (i *Import) counts() []*int64 {
	return []*int64{&i.Listed, &i.Bytes, &i.Added, &i.Updated, &i.Removed, &i.Skipped, &i.Migrated, &i.MigratedBytes, &i.Unreadable}
}

func (i *Import) skip(key, why string) {
	if i.Skipped++; len(i.Notes) < maxNotes {
		i.Notes = append(i.Notes, fmt.Sprintf("%+q: %s", i.Prefix+key, why))
	}
}

func (w *writer) importSpec(s *ImportSpec) {
	w.str(s.Bucket)
	w.str(s.Prefix)
	w.str(s.Path)
	w.uint(uint64(s.UID))
	w.uint(uint64(s.GID))
	w.bool(s.Migrate)
}

func (r *reader) importSpec() ImportSpec {
	return ImportSpec{r.str(), r.str(), r.str(), r.u32(), r.u32(), r.bool()}
}

func (w *writer) importRecord(i *Import) {
	w.importSpec(&i.ImportSpec)
	w.u8(uint8(i.Stage))
	w.uint(i.Step)
	w.str(i.After)
	w.bool(i.Paused)
	w.str(i.Error)
	w.bool(i.moved)
	for _, n := range i.counts() {
		w.int(*n)
	}
	w.uint(uint64(len(i.Notes)))
	for _, note := range i.Notes {
		w.str(note)
	}
	if i.ImportOptions != (ImportOptions{}) || i.MovedTo != "" {
		w.importOptions(i.ImportOptions, i.Began)
	}
	if i.MovedTo != "" {
		w.str(i.MovedTo)
	}
}

func (r *reader) importRecord() Import {
	i := Import{ImportSpec: r.importSpec(), Stage: ImportStage(r.u8()), Step: r.uint(),
		After: r.str(), Paused: r.bool(), Error: r.str(), moved: r.bool()}
	for _, n := range i.counts() {
		*n = r.int()
	}
	for range r.count(1) {
		i.Notes = append(i.Notes, r.str())
	}
	if len(r.p) > 0 {
		i.ImportOptions, i.Began = r.importOptions()
	}
	if len(r.p) > 0 {
		i.MovedTo = r.str()
	}
	return i
}

func importKey(kind byte, id ImportID) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, uint64(id))
}

// GetImport reads an import.
func GetImport(v kv.View, id ImportID) (Import, bool) {
	return load(v, importKey(keyImport, id), (*reader).importRecord)
}

// Imports lists those of a namespace.
func Imports(v kv.View) iter.Seq[Import] {
	return func(yield func(Import) bool) {
		for k := range v.Scan([]byte{keyImport}, []byte{keyImport + 1}) {
			if i, _ := load(v, k, (*reader).importRecord); !yield(i) {
				return
			}
		}
	}
}

// advance increments the import's step and stores it.
func (m *machine) advance(i *Import) {
	i.Step++
	save(m.v, importKey(keyImport, i.ID()), func(w *writer) { w.importRecord(i) })
}

func (m *machine) startImport(o *StartImport) OpResult {
	s := o.Spec
	folder := func(p string) bool { return p == "" || strings.HasSuffix(p, "/") }
	if s.Bucket == "" || max(len(s.Bucket), len(s.Prefix), len(s.Path)) > MaxSourceKey ||
		!folder(s.Prefix) || !folder(s.Path) || !nameable(s.Path) {
		return OpResult{Code: fabric.Invalid}
	}
	i, known := GetImport(m.v, s.ID())
	if !known && len(collect(Imports(m.v))) >= MaxImports {
		return OpResult{Code: fabric.TooBig}
	}
	s.Migrate = s.Migrate || i.Migrate
	if i.Stage != ImportListing {
		i = Import{Stage: ImportListing, Step: i.Step, ImportOptions: i.ImportOptions, Began: i.Began, MovedTo: i.MovedTo}
	}
	i.ImportSpec, i.Paused, i.Error = s, false, ""
	m.advance(&i)
	return OpResult{}
}

func (m *machine) haltImport(o *HaltImport) OpResult {
	i, ok := GetImport(m.v, o.ID)
	if !ok {
		return OpResult{Code: fabric.NotExist}
	}
	if i.Active() || o.Pause && i.Every > 0 {
		i.Error, i.Paused = o.Error, o.Pause
		m.advance(&i)
	}
	return OpResult{}
}

// Object is a version of an imported object: what the hub needs to read the blobs of an external Ref.
type Object struct {
	Import ImportID
	Key    string // without the import's prefix
	ETag   string
	Size   int64
	// Root is where its bytes were migrated to, or zero. It does not protect them from garbage collection.
	Root storage.Ref
}

func objectKey(id storage.ObjectID) []byte { return append([]byte{keyObject}, id[:]...) }

// GetObject reads an object. One that was not migrated is forgotten some time after a listing has found it
// changed or gone.
func GetObject(v kv.View, id storage.ObjectID) (Object, bool) {
	return load(v, objectKey(id), func(r *reader) Object {
		return Object{ImportID(r.uint()), r.str(), r.str(), r.int(), r.ref()}
	})
}

func (m *machine) putObject(id storage.ObjectID, o *Object) {
	if !o.Root.IsZero() {
		m.dropDigests(id)
	}
	save(m.v, objectKey(id), func(w *writer) {
		w.uint(uint64(o.Import))
		w.str(o.Key)
		w.str(o.ETag)
		w.int(o.Size)
		w.ref(o.Root)
	})
}

// external checks a file whose content is still at its source. It does not ask the source.
func (c *checker) external(n *node) {
	o, ok := GetObject(c.v, n.Content.Root.Address().Object)
	switch {
	case !ok && n.Nlink > 0:
		c.report(n.Ino, "cannot be read: it was imported from an object that has been changed or deleted")
	case ok && o.Size != n.Size:
		c.report(n.Ino, "size is %d, the object that it was imported from has %d bytes", n.Size, o.Size)
	}
}

// StartImport begins a listing of the source, or continues an unfinished one. It fails with Invalid for a bad spec,
// and with TooBig if there are MaxImports others.
//
// Later ops of the import fail with Precondition unless their Step is the import's. So each takes effect once, and
// none after an operator has intervened. They fail with Held if one of their inodes is held.
type StartImport struct{ Spec ImportSpec }

func (*StartImport) opcode() Opcode  { return opStartImport }
func (o *StartImport) put(w *writer) { w.importSpec(&o.Spec) }
func (o *StartImport) get(r *reader) { o.Spec = r.importSpec() }

// HaltImport records why an import is failing. With Pause, the import stops until the next StartImport.
type HaltImport struct {
	ID    ImportID
	Error string
	Pause bool
}

func (*HaltImport) opcode() Opcode  { return opHaltImport }
func (o *HaltImport) put(w *writer) { w.uint(uint64(o.ID)); w.str(o.Error); w.bool(o.Pause) }
func (o *HaltImport) get(r *reader) { o.ID, o.Error, o.Pause = ImportID(r.uint()), r.str(), r.bool() }
