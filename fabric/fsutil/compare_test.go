package fsutil_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

func TestHistoryTellsDirectoriesApartByAllBelowThem(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	fs := h.Default("a").Portal("main").As(fabric.Root())
	write := func(path string) {
		if err := errors.Join(fsutil.MkdirAll(ctx, fs, "/top/a/b"), fsutil.ReplaceFile(ctx, fs, path, strings.NewReader(path))); err != nil {
			t.Fatal(err)
		}
	}
	write("/top/a/b/f")
	h.Snapshot(ctx, "first", fs.Root())
	write("/outside")
	h.Snapshot(ctx, "same", fs.Root())
	write("/top/a/b/g")
	h.Snapshot(ctx, "added", fs.Root())
	f, err := fsutil.Lookup(ctx, fs, "/top/a/b/f")
	if err == nil {
		_, err = fs.SetAttr(ctx, f.Ino, fabric.SetAttr{Set: fabric.SetSize})
	}
	versions, failure := fsutil.History(ctx, fs, "/top")
	got := ""
	for _, v := range versions {
		got += fmt.Sprint(v.Snapshots)
	}
	if err := errors.Join(err, failure); err != nil || got != "[first same][added][]" {
		t.Errorf("the versions are %s: %v", got, err)
	}
}
