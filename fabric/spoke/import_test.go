package spoke_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage"
)

// imported is a hub that imports the keys under "in/" into its root, and a spoke that reaches it by the wire.
type imported struct {
	site
	hub  *local.Hub
	spec namespace.ImportSpec
}

var uploaded = time.Unix(1_700_000_000, 0)

// newImported puts objects, given as key and body in turn, into the source.
func newImported(t *testing.T, objects ...string) *imported {
	w := &imported{t: t, hub: local.NewHub(t), spec: namespace.ImportSpec{Bucket: "b", Prefix: "in/", UID: 7}}
	w.site = w.join("first")
	w.upload(objects...)
	return w
}

func (w *imported) join(name string) site {
	return site{w.hub.Remote(name, spoke.Config{Ahead: -1}).Portal("main").As(fabric.Root()), w.t}
}

func (w *imported) upload(objects ...string) {
	for i := 0; i < len(objects); i += 2 {
		w.hub.Source.Put("in/"+objects[i], objects[i+1], uploaded)
	}
}

func (w *imported) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// run imports until that is done or has failed.
func (w *imported) run() namespace.Import {
	w.t.Helper()
	w.ok(w.hub.Engine().StartImport(w.t.Context(), w.spec))
	for ; ; time.Sleep(time.Millisecond) {
		if job := w.hub.Engine().Imports()[0]; !job.Active() || job.Error != "" {
			return job
		}
	}
}

func (w *imported) clone(name string, part fabric.Part) {
	w.t.Helper()
	a, _, err := w.Make(w.t.Context(), w.Root(), name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	w.ok(err)
	_, err = w.Clone(w.t.Context(), a.Ino, []fabric.Part{part})
	w.ok(err)
}

func (w *imported) readAt(path string, off int64) (string, error) {
	w.t.Helper()
	f, err := w.Open(w.t.Context(), w.must(path).Ino, fabric.OpenRead)
	w.ok(err)
	defer f.Close(w.t.Context())
	p := make([]byte, 100)
	n, err := f.ReadAt(w.t.Context(), p, off)
	return string(p[:n]), err
}

// holds checks files, given as path and content in turn.
func (s site) holds(files ...string) {
	s.t.Helper()
	for i := 0; i < len(files); i += 2 {
		if got := s.get(files[i]); got != files[i+1] {
			s.t.Errorf("%s has %d bytes, %.20q; want %d, %.20q", files[i], len(got), got, len(files[i+1]), files[i+1])
		}
	}
}

func objectBody(seed byte, n int) string {
	p := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(p)
	return string(p)
}

func TestImportCopiesNothing(t *testing.T) {
	big := objectBody(1, 3<<20+5)
	w := newImported(t, "d/e/big", big, "empty", "", "small", "abc")
	w.hub.Source.Put("outside", "x", uploaded)
	w.list("") // the spoke knows under D that nothing is there
	if job := w.run(); job.Added != 3 || job.Bytes != int64(len(big)+3) || w.list("") != "[d empty small]" {
		t.Fatalf("%+v: %s", job, w.list(""))
	}
	if a := w.must("d/e/big"); a.Size != int64(len(big)) || a.Mtime != fabric.Time(uploaded.UnixNano()) || a.UID != 7 {
		t.Errorf("attributes: %+v", a)
	}
	if n := w.hub.Source.BytesRead(); n != 0 {
		t.Errorf("%d bytes were read before anybody asked", n)
	}
	for range 2 { // the second time from the cache; one byte more checks the version
		if got, err := w.readAt("d/e/big", 2<<20); err != nil || got != big[2<<20:][:100] || w.hub.Source.BytesRead() != 1<<20+1 {
			t.Errorf("a read in the middle took %d bytes of the source: %v", w.hub.Source.BytesRead(), err)
		}
	}
	w.holds("d/e/big", big, "empty", "", "small", "abc")
}

func TestImportAgain(t *testing.T) {
	w := newImported(t, "changed", "old", "deleted", "old", "moved", "old", "removed", "old", "same", "old", "written", "old", "written2", "old")
	w.put("taken", "mine")
	w.run()
	w.holds("changed", "old")
	same := w.must("same")
	w.put("written", "O") // neither is published yet
	w.put("written2", "O")
	w.holds("written", "Old", "written2", "Old")
	_, _, err := w.Rename(t.Context(), w.Root(), "moved", w.Root(), "there", 0)
	w.ok(err)
	_, err = w.Remove(t.Context(), w.Root(), "removed", fabric.RemoveFile, fabric.Cond{})
	w.ok(err)
	w.upload("added", "new", "changed", "new", "moved", "newer", "taken", "new", "written", "new")
	w.hub.Source.Delete("in/deleted", "in/written2")

	if job := w.run(); job.Added != 2 || job.Updated != 1 || job.Removed != 1 || job.Skipped != 2 {
		t.Errorf("%+v", job)
	}
	if got := w.list(""); got != "[taken changed same written written2 there added moved]" || w.must("same").Iver != same.Iver {
		t.Errorf("%s, %+v", got, w.must("same"))
	}
	w.holds("added", "new", "changed", "new", "moved", "newer", "taken", "mine", "written", "Old", "written2", "Old")
}

func TestAnOpenRefreshesAChangedObject(t *testing.T) {
	w := newImported(t, "large", objectBody(1, 2<<20), "linked", objectBody(1, 2<<20), "small", "old", "small2", "old")
	w.run()
	_, _, err := w.Link(t.Context(), w.must("linked").Ino, w.Root(), "there")
	w.ok(err)
	_, err = w.SetAttr(t.Context(), w.must("small").Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
	w.ok(err)
	early, err := w.Open(t.Context(), w.must("there").Ino, fabric.OpenRead)
	w.ok(err)
	defer early.Close(t.Context())
	_, err = early.ReadAt(t.Context(), make([]byte, 1), 0)
	w.ok(err)

	body, second := objectBody(2, 3<<20), w.join("second")
	w.upload("large", body, "linked", body, "small", "newer")
	for name, want := range map[string]string{"large": body, "there": body, "small": "newer"} {
		// Prefetch may have caused the refresh already.
		if f, err := second.Open(t.Context(), second.must(name).Ino, fabric.OpenRead); !errors.Is(err, fabric.Stale) {
			w.ok(err)
			w.ok(f.Close(t.Context()))
		}
		second.holds(name, want)
	}
	if _, err := early.ReadAt(t.Context(), make([]byte, 1), 1); !errors.Is(err, storage.ErrChanged) {
		t.Errorf("a reader of the old version: %v", err)
	}
	if job, a := w.run(), w.must("small"); job.Added+job.Updated+job.Skipped != 0 || a.Mode != 0o600 || a.UID != 7 {
		t.Errorf("%+v, %+v", job, a)
	}
}

func TestAWriteOverAChangedObjectIsParkedDespiteTheRefresh(t *testing.T) {
	w := newImported(t, "f", objectBody(1, 2<<20))
	w.run()
	f, err := w.Open(t.Context(), w.must("f").Ino, fabric.OpenWrite)
	w.ok(err)
	w.upload("f", "new")
	defer f.Close(t.Context())
	_, _, err = f.WriteAt(t.Context(), []byte("mine"), 0)
	w.ok(err)
	if err := f.Sync(t.Context()); !errors.Is(err, fabric.Fenced) {
		t.Errorf("fsync: %v", err)
	}
	w.run()
	w.holds("f", "new", ".spokefs-parked/"+strings.Trim(w.list(".spokefs-parked"), "[]"), "mine"+strings.Repeat("\x00", 2<<20-4))
}

func TestImportedBytesAreCopiedOnWrite(t *testing.T) {
	body := objectBody(1, 2<<20+9)
	w := newImported(t, "f", body)
	w.run()
	w.clone("part", fabric.Part{Ino: w.must("f").Ino, Off: 1_000_000, Len: 300_000})
	w.put("f", "new")
	w.ok(w.Sync(t.Context(), w.must("f").Ino))
	w.hub.Source.Delete("in/f")
	w.join("second").holds("f", "new"+body[3:], "part", body[1_000_000:1_300_000])
}

func TestMigrationFreesAllFromTheSource(t *testing.T) {
	f, past := objectBody(1, 1<<20+9), objectBody(2, 1<<20+9)
	w := newImported(t, "empty", "", "f", f, "later", "old", "past", past)
	w.run()
	w.clone("clone", fabric.Part{Ino: w.must("f").Ino, Len: -1})
	w.ok(w.hub.Engine().TakeSnapshot(t.Context(), &namespace.TakeSnapshot{Name: "s", Root: fabric.RootIno}, true))
	_, err := w.Remove(t.Context(), w.Root(), "past", fabric.RemoveFile, fabric.Cond{})
	w.ok(err)
	before, kept := w.must("f"), w.must(".snapshot/s/past") // whose external root the spoke keeps
	if n := w.hub.Source.BytesRead(); n != 1 {              // which shows that the clone can be read
		t.Errorf("a clone and a snapshot read %d bytes", n)
	}

	w.spec.Migrate = true
	if job := w.run(); job.Migrated != 4 || job.Unreadable != 0 {
		t.Errorf("%+v", job)
	}
	if after := w.must("f"); after.Version() != before.Version() {
		t.Errorf("%+v became %+v", before, after)
	}
	w.hub.Source.Delete("in/empty", "in/f", "in/past")
	w.upload("later", "new")
	w.spec.Migrate = false
	if job := w.run(); job.Removed != 0 || job.Updated != 1 || job.Migrated != 1 {
		t.Errorf("%+v", job)
	}
	w.hub.Source.Delete("in/later")
	w.clone("restored", fabric.Part{Ino: kept.Ino, Len: -1})
	for _, s := range []site{w.site, w.join("second")} {
		s.holds("empty", "", "f", f, "clone", f, "later", "new", ".snapshot/s/later", "old", ".snapshot/s/past", past, "restored", past)
	}
}

func TestACachedFileWhoseObjectIsGoneCannotBeCloned(t *testing.T) {
	w := newImported(t, "f", "old")
	w.run()
	w.holds("f", "old")
	w.put("mine", "mine")
	w.hub.Source.Delete("in/f")
	if _, err := w.Clone(t.Context(), w.must("mine").Ino, []fabric.Part{{Ino: w.must("f").Ino, Len: -1}}); !errors.Is(err, storage.ErrChanged) {
		t.Errorf("clone: %v", err)
	}
	w.holds("mine", "mine")
}

func TestImportOfOddKeys(t *testing.T) {
	good := []string{"a-b", "1", "a/b", "2", "sp ace+%\n\x01é\\", "3", "\xff", "4", strings.Repeat("n", 255), "5"}
	w := newImported(t, good...)
	w.upload("", "", "folder/", "")
	bad := []string{"a", "/lead", "x//y", "./z", "../up", "nul\x00", ".snapshot/s", "full/", strings.Repeat("n", 256)}
	for _, key := range bad {
		w.upload(key, "x")
	}
	for range 2 {
		if job := w.run(); job.Skipped != int64(len(bad)) || len(job.Notes) != len(bad) || job.Error != "" {
			t.Errorf("%+v", job)
		}
		w.holds(good...)
		if got := w.list("folder"); got != "[]" {
			t.Error(got)
		}
	}
}

func TestImportStopsAtAQuota(t *testing.T) {
	w := newImported(t, "a", "12345", "b", "12345", "c", "12345", "d", "12345", "e", "12345")
	w.ok(w.hub.Engine().SetQuota(t.Context(), &namespace.SetQuota{Dir: fabric.RootIno, Bytes: 22}))
	if job := w.run(); !strings.Contains(job.Error, "quota") || w.list("") != "[a b c d]" {
		t.Errorf("%+v: %s", job, w.list(""))
	}
	w.ok(w.hub.Engine().PauseImport(t.Context(), w.spec.ID()))
	w.ok(w.hub.Engine().SetQuota(t.Context(), &namespace.SetQuota{Dir: fabric.RootIno, Bytes: 25}))
	if job := w.run(); job.Active() || job.Listed != 5 || job.Added != 5 {
		t.Errorf("%+v", job)
	}
}
