package conform

import (
	"errors"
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
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h, ctx, dir := sites.NewHub(t), t.Context(), t.TempDir()
	other := h.Beside("writer", spoke.Config{}).Portal("main").As(fabric.Root())
	m, err := fuse.New(fuse.Config{}, h.Beside("reader", spoke.Config{}).Portal("read-only"), dir)
	must(err)
	defer func() { must(m.Unmount()) }()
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
