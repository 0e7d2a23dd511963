package fsutil_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

func TestASnapshotOfADirectoryIsFoundFromAbove(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	fs := h.Beside("a", spoke.Config{}).Portal("main").As(fabric.Root())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(fsutil.MkdirAll(ctx, fs, "/models/small"))
	must(fsutil.ReplaceFile(ctx, fs, "/models/small/weights", strings.NewReader("old")))
	must(fsutil.ReplaceFile(ctx, fs, "/models/notes", strings.NewReader("old")))
	models, err := fsutil.Lookup(ctx, fs, "/models")
	must(err)
	must(fs.SetXattr(ctx, models.Ino, "trusted.spokefs.s3.acl", []byte("public-read"), fabric.XattrAny))
	must(h.Engine().TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: "r3", Root: models.Ino}, true))
	_, _, err = fs.Rename(ctx, models.Ino, "small", fs.Root(), "elsewhere", fabric.RenameReplace)
	must(err)

	for _, path := range []string{"/models", "/models/small/weights"} {
		if versions, err := fsutil.History(ctx, fs, path); err != nil || strings.Join(versions[0].Snapshots, " ") != "r3" {
			t.Errorf("history of %s: %+v, %v", path, versions, err)
		}
	}
	must(fsutil.Restore(ctx, fs, "r3", "/models", "/copy"))
	restored, err := fsutil.Lookup(ctx, fs, "/copy")
	must(err)
	if names, err := fs.ListXattr(ctx, restored.Ino); err != nil || len(names) > 0 {
		t.Errorf("the restore has brought back %q: %v", names, err)
	}
	must(fsutil.Restore(ctx, fs, "r3", "/models/small/weights", "/weights"))
	for _, path := range []string{"/copy/small/weights", "/weights"} {
		var got strings.Builder
		if err := fsutil.ReadFile(ctx, fs, path, &got); err != nil || got.String() != "old" {
			t.Errorf("%s has %q: %v", path, &got, err)
		}
	}
	must(fsutil.MkdirAll(ctx, fs, "/conflict/small/weights"))
	must(fsutil.ReplaceFile(ctx, fs, "/conflict/notes", strings.NewReader("new")))
	err = fsutil.Restore(ctx, fs, "r3", "/models", "/conflict")
	var notes strings.Builder
	must(fsutil.ReadFile(ctx, fs, "/conflict/notes", &notes))
	if !errors.Is(err, fabric.Exist) || !strings.Contains(err.Error(), "/conflict/small/weights") || notes.String() != "new" {
		t.Errorf("a restore over a directory leaves %q: %v", &notes, err)
	}
	for _, missing := range [][2]string{{"r4", "/models"}, {"r3", "/models/typo"}, {"r3", "/"}} {
		if err := fsutil.Restore(ctx, fs, missing[0], missing[1], "/x"); !errors.Is(err, fabric.NotExist) {
			t.Errorf("restoring %v: got %v, want NotExist", missing, err)
		}
	}
}

func TestARestoreTurnsASymbolicLinkBack(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	fs := h.Default("a").Portal("main").As(fabric.Root())
	link := func(target string) error {
		_, _, err := fs.Make(ctx, fs.Root(), "latest", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: target})
		return err
	}
	if err := link("step-1"); err != nil {
		t.Fatal(err)
	}
	h.Snapshot(ctx, "s", fs.Root())
	if err := errors.Join(fsutil.RemoveAll(ctx, fs, "/latest"), link("step-2"), fsutil.Restore(ctx, fs, "s", "/", "/")); err != nil {
		t.Fatal(err)
	}
	a, _ := fsutil.Lookup(ctx, fs, "/latest")
	if target, err := fs.ReadLink(ctx, a.Ino); target != "step-1" {
		t.Errorf("the link leads to %q, want step-1: %v", target, err)
	}
}

func TestARestoredLinkIsNoNewerVersion(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	fs := h.Default("a").Portal("main").As(fabric.Root())
	if _, _, err := fs.Make(ctx, fs.Root(), "latest", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: "step-1"}); err != nil {
		t.Fatal(err)
	}
	h.Snapshot(ctx, "s", fs.Root())
	if err := errors.Join(fsutil.RemoveAll(ctx, fs, "/latest"), fsutil.Restore(ctx, fs, "s", "/", "/")); err != nil {
		t.Fatal(err)
	}
	if again, err := (fsutil.Past{FS: fs}).Preview(ctx, "s", "/", "/"); err != nil || again.Replaced != 0 {
		t.Errorf("a second restore would replace %v: %v", again.Paths, err)
	}
}
