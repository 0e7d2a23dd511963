package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// nas is a hub that imports a directory to /in.
type nas struct {
	*testNode
	t    *testing.T
	spec namespace.ImportSpec
	dir  string // ends in '/'
}

// startNAS creates files whose content is their path.
func startNAS(t *testing.T, files ...string) *nas {
	t.Parallel()
	allowed := t.TempDir()
	n := &nas{startSingle(t), t, namespace.ImportSpec{Bucket: allowed + "/set", Path: "in/"}, allowed + "/set/"}
	n.stop()
	n.cfg.Hub.ImportDirs = []string{allowed, filepath.Dir(n.cfg.Hub.Data)}
	n.cfg.Hub.Cache = &config.Size{Bytes: 64 << 20}
	n.start(t)
	for _, name := range files {
		n.put(name, name)
	}
	return n
}

func (n *nas) put(name, body string) {
	must(n.t, os.MkdirAll(filepath.Dir(n.dir+name), 0o755))
	must(n.t, os.WriteFile(n.dir+name, []byte(body), 0o644))
}

func (n *nas) run() (job namespace.Import) {
	n.t.Helper()
	must(n.t, n.Import(n.t.Context(), admin.ImportRequest{Namespace: "main", Spec: n.spec}))
	s := &site{t: n.t, hub: n.hub}
	if job = s.awaitImport(); job.Error != "" {
		n.t.Fatal(job.Error)
	}
	s.checkedBlobs()
	return job
}

// stat returns zero for a file that does not exist.
func (n *nas) stat(name string) fabric.Attr {
	a, err := fsutil.Lookup(n.t.Context(), n.root(n.t), "/in/"+name)
	if errors.Is(err, fabric.NotExist) {
		return fabric.Attr{}
	}
	must(n.t, err)
	return a
}

func (n *nas) reads(at *testNode, name, want string) {
	n.t.Helper()
	var got strings.Builder
	if err := fsutil.ReadFile(n.t.Context(), at.root(n.t), "/in/"+name, &got); err != nil || got.String() != want {
		n.t.Errorf("%q is %.40q, want %.40q: %v", name, got.String(), want, err)
	}
}

func TestDirectoryImportFollowsItsSource(t *testing.T) {
	long := strings.Repeat(strings.Repeat("n", 250)+"/", 5) + "f"
	n := startNAS(t, "d/e/f", "d/g", "to-dir", "to-link", "\xff", ".snapshot/old/f", ".snapshots/old/f", "d/.zfs/f", "tool", long)
	then := time.Unix(1_700_000_000, 5)
	must(t, errors.Join(os.Symlink("d", n.dir+"to-file"), os.Link(n.dir+"d/g", n.dir+"twin"), unix.Mkfifo(n.dir+"pipe", 0o644),
		unix.Chmod(n.dir+"tool", 0o4750), os.Chmod(n.dir+"d", 0o710), os.Chtimes(n.dir+"d", then, then)))
	if job := n.run(); job.Added != 8 || job.Skipped != 2 {
		t.Errorf("%+v", job)
	}
	if d, tool := n.stat("d"), n.stat("tool"); d.Mode != 0o710 || d.Mtime != fabric.Time(then.UnixNano()) || tool.Mode != 0o750 {
		t.Errorf("%+v, %+v", d, tool)
	}
	n.reads(n.testNode, "\xff", "\xff")
	n.reads(n.testNode, "twin", "d/g")
	n.stop()
	n.start(t)
	if job := n.run(); job.Added+job.Updated+job.Removed != 0 {
		t.Errorf("without a change: %+v", job)
	}

	must(t, errors.Join(os.Rename(n.dir+"d", n.dir+"moved"), os.Remove(n.dir+"to-dir"), os.Remove(n.dir+"to-link"),
		os.Remove(n.dir+"to-file"), os.Symlink("tool", n.dir+"to-link")))
	n.put("to-dir/f", "below")
	n.put("to-file", "plain")
	if job := n.run(); job.Skipped != 2 || n.stat("d").Ino != 0 || n.stat("to-link").Type != fabric.TypeSymlink {
		t.Errorf("%+v, %+v", job, n.stat("d"))
	}

	n.spec.Migrate = true
	if job := n.run(); job.Migrated != 7 || job.Unreadable != 0 {
		t.Errorf("%+v", job)
	}
	must(t, os.RemoveAll(n.dir))
	for name, want := range map[string]string{"moved/e/f": "d/e/f", "to-dir/f": "below", "to-file": "plain"} {
		n.reads(n.testNode, name, want)
	}
}

func TestANodeWithoutTheDirectoryRemovesNothing(t *testing.T) {
	n := startNAS(t, "f")
	n.run()
	allowed := n.cfg.Hub.ImportDirs
	must(t, os.Rename(n.spec.Bucket, n.spec.Bucket+".away"))
	for _, dirs := range [][]string{nil, allowed} {
		n.stop()
		n.cfg.Hub.ImportDirs = dirs
		n.start(t)
		s, err := n.hub.namespaces.Get("main")
		must(t, err)
		ino := n.stat("f").Ino
		v, done := s.State.View()
		file, _ := namespace.GetPartial(v, ino)
		done()
		session, _, _, _, err := s.Engine.Open(t.Context(), fmt.Sprint("reader", len(dirs)), true, namespace.Ticket{})
		must(t, err)
		var last error
		for _, last = range session.Blobs().FetchRange(t.Context(), transfer.Request{Class: storage.Demand}, file.Content.Root, 0, 1) {
		}
		if must(t, session.Close(t.Context())); !errors.Is(last, storage.ErrUnavailable) {
			t.Errorf("with import_dirs = %q: %v", dirs, last)
		}
	}
	must(t, os.Rename(n.spec.Bucket+".away", n.spec.Bucket))
	n.reads(n.testNode, "f", "f")
}

func TestDirectoryImportCutsPagesThatAreTooLarge(t *testing.T) {
	deep := strings.Repeat(strings.Repeat("n", 250)+"/", 4)
	n := startNAS(t, deep+"f")
	for i := range 512 {
		must(t, os.Symlink(strings.Repeat("x", 1020), fmt.Sprint(n.dir, deep, i)))
	}
	if job := n.run(); job.Added != 513 {
		t.Errorf("%+v", job)
	}
}

func TestRefusedDirectoryImportsChangeNothing(t *testing.T) {
	n := startNAS(t, "f")
	must(t, errors.Join(os.Mkdir(n.dir+"empty", 0o755), os.Symlink(t.TempDir(), n.dir+"out")))
	for dir, why := range map[string]string{
		t.TempDir(): "import_dirs", n.dir + "../..": "clean", n.dir + "empty": "mounted", n.dir + "missing": "no such",
		n.dir + "out": "symbolic link", n.dir + "f": "not a directory", n.cfg.Hub.Data: "hub's own", filepath.Dir(n.cfg.Hub.Data): "hub's own",
	} {
		err := n.Import(t.Context(), admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: dir}})
		if !errors.Is(err, fabric.Invalid) || !strings.Contains(err.Error(), why) || strings.Contains(err.Error(), "unavailable") {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if all, err := n.Imports(t.Context(), "main"); err != nil || len(all) != 0 {
		t.Errorf("%+v: %v", all, err)
	}
	must(t, n.SetTenant(t.Context(), admin.Tenant{Name: "acme"}))
	must(t, n.CreateNamespaceWith(t.Context(), admin.NewNamespace{Name: "acme", Tenant: "acme"}))
	if err := n.Import(t.Context(), admin.ImportRequest{Namespace: "acme", Spec: n.spec}); !errors.Is(err, fabric.Denied) {
		t.Errorf("into a tenant's namespace: %v", err)
	}
}

func TestImportedChunksAreCompressedAndCachedAtTheHub(t *testing.T) {
	n, text := startNAS(t), strings.Repeat("a line of text\n", 200_000)
	n.put("f", text)
	n.run()
	for i := range 3 {
		if i == 2 {
			must(t, os.RemoveAll(n.dir))
		}
		s := n.west(t)
		s.start(t)
		n.reads(s, "f", text)
		if got := s.status().Wan.Received; got == 0 || got > int64(len(text))/10 {
			t.Errorf("%d bytes have crossed the WAN for %d", got, len(text))
		}
		s.stop()
	}
}

func TestAnImportIntoAWiderDirectoryStaysPrivate(t *testing.T) {
	for _, privateAtFirst := range []bool{true, false} {
		t.Run(fmt.Sprint("private at first: ", privateAtFirst), func(t *testing.T) {
			n := startNAS(t, "notes", "d/f")
			must(t, fsutil.MkdirAll(t.Context(), n.root(t), "/in"))
			if !privateAtFirst {
				if n.run(); n.stat("notes").Mode != 0o644 {
					t.Errorf("a public file has the mode %o", n.stat("notes").Mode)
				}
			}
			must(t, os.Chmod(n.dir, 0o700))
			n.run()
			for name, want := range map[string]uint16{"": 0o755, "notes": 0o600, "d": 0o700, "d/f": 0o644} {
				if got := n.stat(name).Mode; got != want {
					t.Errorf("%q has the mode %o, want %o", name, got, want)
				}
			}
			before := n.stat("notes")
			if n.run(); n.stat("notes").Iver != before.Iver {
				t.Error("a run without changes has changed a file")
			}
		})
	}
}
