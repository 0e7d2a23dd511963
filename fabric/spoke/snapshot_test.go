package spoke_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// site is a spoke's view of all, with calls that must succeed.
type site struct {
	fabric.FS
	t *testing.T
}

func (s site) walk(path string) (fabric.Attr, error) {
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	attrs, err := s.Walk(s.t.Context(), s.Root(), names)
	if err != nil {
		return fabric.Attr{}, err
	}
	return attrs[len(attrs)-1], nil
}

func (s site) must(path string) fabric.Attr {
	s.t.Helper()
	a, err := s.walk(path)
	if err != nil {
		s.t.Fatalf("%s: %v", path, err)
	}
	return a
}

// put writes a file and leaves it unpublished.
func (s site) put(path, data string) {
	s.t.Helper()
	a, err := s.walk(path)
	if errors.Is(err, fabric.NotExist) {
		dir, name := s.Root(), path
		if i := strings.LastIndexByte(path, '/'); i >= 0 {
			dir, name = s.must(path[:i]).Ino, path[i+1:]
		}
		a, _, err = s.Make(s.t.Context(), dir, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	f, err := s.Open(s.t.Context(), a.Ino, fabric.OpenWrite)
	if err != nil {
		s.t.Fatal(err)
	}
	if _, _, err := f.WriteAt(s.t.Context(), []byte(data), 0); err != nil {
		s.t.Fatal(err)
	}
}

func (s site) get(path string) string {
	s.t.Helper()
	a := s.must(path)
	f, err := s.Open(s.t.Context(), a.Ino, fabric.OpenRead)
	if err != nil {
		s.t.Fatal(path, err)
	}
	defer f.Close(s.t.Context())
	p := make([]byte, a.Size)
	if n, err := f.ReadAt(s.t.Context(), p, 0); err != nil || n != len(p) {
		s.t.Fatal(path, n, err)
	}
	return string(p)
}

func (s site) list(path string) string {
	s.t.Helper()
	dir := s.Root()
	if path != "" {
		dir = s.must(path).Ino
	}
	var names []string
	for e, err := range s.ReadDir(s.t.Context(), dir, fabric.Pos{}) {
		if err != nil {
			s.t.Fatal(path, err)
		}
		names = append(names, e.Name)
	}
	return fmt.Sprint(names)
}

// TestSnapshots takes snapshots while two spokes write, and looks at them from both.
func TestSnapshots(t *testing.T) {
	h := local.NewHub(t)
	a := site{h.Beside("a", spoke.Config{}).Portal("main").As(fabric.Root()), t}
	b := site{h.Remote("b", spoke.Config{}).Portal("main").As(fabric.Root()), t}
	ctx, hub := t.Context(), h.Engine()
	take := func(name string) {
		t.Helper()
		if err := hub.TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno}, true); err != nil {
			t.Fatal(name, err)
		}
	}
	if _, _, err := a.Make(ctx, a.Root(), "dir", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("content of more than sixteen KiB\n", 4000)
	a.put("dir/long", long)
	b.put("dir/short", "one")
	if got := a.list(".snapshot") + b.list("dir/.snapshot"); got != "[][]" {
		t.Fatal("before the first:", got)
	}
	take("first")
	a.put("dir/long", "over")
	a.put("dir/short", "two")
	if _, err := b.Remove(ctx, b.must("dir").Ino, "long", fabric.RemoveFile, fabric.Cond{}); err != nil {
		t.Fatal(err)
	}
	b.put("dir/new", "new")
	take("second")
	for _, s := range []site{a, b} {
		for path, want := range map[string]string{"": "[dir]", "dir": "[short new]", ".snapshot": "[first second]",
			"dir/.snapshot": "[first second]", ".snapshot/first/dir": "[long short]", "dir/.snapshot/second": "[short new]"} {
			if got := s.list(path); got != want {
				t.Errorf("%q has %s, not %s", path, got, want)
			}
		}
		if s.get(".snapshot/first/dir/long") != long || s.get("dir/.snapshot/first/short") != "one" || s.get("dir/.snapshot/second/short") != "two" {
			t.Error("a snapshot has other content")
		}
	}
	past := a.must(".snapshot/first/dir")
	if up, err := a.Lookup(ctx, past.Ino, ".."); err != nil || up.Ino != a.must(".snapshot/first").Ino {
		t.Errorf(".. of %#x is %#x: %v", uint64(past.Ino), uint64(up.Ino), err)
	}
	frozen(t, a, past.Ino)

	// Back again, without moving a byte.
	made, _, err := b.Make(ctx, b.must("dir").Ino, "long", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Clone(ctx, made.Ino, []fabric.Part{{Ino: b.must(".snapshot/first/dir/long").Ino, Len: -1}}); err != nil {
		t.Fatal(err)
	}
	if a.get("dir/long") != long {
		t.Error("a file restored from a snapshot has other content")
	}

	if err := hub.DropSnapshot(ctx, "first"); err != nil {
		t.Fatal(err)
	}
	for _, s := range []site{a, b} {
		if _, err := s.walk(".snapshot/first"); !errors.Is(err, fabric.NotExist) {
			t.Errorf("a removed snapshot is there: %v", err)
		}
		if s.list(".snapshot") != "[second]" || s.get(".snapshot/second/dir/short") != "two" {
			t.Error("the other snapshot has changed")
		}
	}
}

// frozen tries to change a directory of a snapshot, and the name under which they are.
func frozen(t *testing.T, s site, dir fabric.Ino) {
	t.Helper()
	ctx, file := t.Context(), s.must(".snapshot/first/dir/short").Ino
	_, _, made := s.Make(ctx, dir, "x", fabric.NodeSpec{Type: fabric.TypeFile})
	_, _, named := s.Make(ctx, s.Root(), fabric.SnapshotDir, fabric.NodeSpec{Type: fabric.TypeDir})
	_, removed := s.Remove(ctx, dir, "short", fabric.RemoveFile, fabric.Cond{})
	_, _, moved := s.Rename(ctx, dir, "short", s.Root(), "x", fabric.RenameReplace)
	_, opened := s.Open(ctx, file, fabric.OpenWrite)
	_, set := s.SetAttr(ctx, file, fabric.SetAttr{Set: fabric.SetMode})
	_, cut := s.SetAttr(ctx, file, fabric.SetAttr{Set: fabric.SetSize})
	for i, err := range []error{made, named, removed, moved, opened, set, cut, s.SetXattr(ctx, file, "user.a", nil, fabric.XattrAny)} {
		if !errors.Is(err, fabric.ReadOnly) {
			t.Errorf("change %d of a snapshot: %v", i, err)
		}
	}
}
