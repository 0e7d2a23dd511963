package conform

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	sites "github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// TestReadOnlyMountForgetsNames: the kernel keeps the names of a read-only portal, and none that another site
// has moved, whether or not this one is told the name.
func TestReadOnlyMountForgetsNames(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	other, dir := mountReadOnly(t)
	ctx := t.Context()
	for _, c := range []struct {
		name     string
		kind     fabric.Type
		recalled bool
	}{{"told", fabric.TypeFile, false}, {"file", fabric.TypeFile, true}, {"directory", fabric.TypeDir, true}} {
		_, _, err := other.Make(ctx, fabric.RootIno, c.name, fabric.NodeSpec{Type: c.kind, Mode: 0o755})
		must(err)
		for range 2 { // the second time under a right, for sure
			_, err = os.Stat(filepath.Join(dir, c.name))
			must(err)
		}
		if c.recalled { // takes D from the reader
			_, err = other.SetAttr(ctx, fabric.RootIno, fabric.SetAttr{Set: fabric.SetMtimeNow})
			must(err)
		}
		_, _, err = other.Rename(ctx, fabric.RootIno, c.name, fabric.RootIno, c.name+".moved", fabric.RenameReplace)
		must(err)
		_, err = os.Stat(filepath.Join(dir, c.name))
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there: %v", c.name, err)
		}
	}
}

// A name that the kernel has kept from one user's lookup does not let another through a closed directory.
func TestReadOnlyMountChecksTheWay(t *testing.T) {
	if os.Geteuid() != 0 {
		harness.Lacking(t, errors.New("only root can be another user"))
	}
	other, dir := mountReadOnly(t)
	private, _, err := other.Make(t.Context(), fabric.RootIno, "private", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700})
	if err == nil {
		_, _, err = other.Make(t.Context(), private.Ino, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	}
	if err != nil {
		t.Fatal(err)
	}
	run(t, "/", false, "cd "+dir+"; cat private/f private/f")
	reachable(filepath.Dir(dir))
	run(t, "/", true, "cd "+dir+"; test -d private; if cat private/f; then echo 'it was let through'; exit 1; fi")
}

// mountReadOnly mounts a read-only portal on dir; other is a site that can write.
func mountReadOnly(t *testing.T) (other fabric.FS, dir string) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	h, dir := sites.NewHub(t), t.TempDir()
	m, err := fuse.New(fuse.Config{OpensOwnFiles: true}, h.Beside("reader", spoke.Config{}).Portal("read-only"), dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return h.Beside("writer", spoke.Config{}).Portal("main").As(fabric.Root()), dir
}
