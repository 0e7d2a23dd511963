package hubnode

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// TestGarbageGoes: a removed file's pack is explained, taken back once, and deleted; a file beside it
// stays, and so does a removed one that a snapshot has. All parts are real, with a folder for a bucket.
func TestGarbageGoes(t *testing.T) {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	c, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nlease = \"5s\"\norphan = \"1ms\"\n", filepath.Join(s.dir, "hub")))
	if err != nil {
		t.Fatal(err)
	}
	if s.hub, err = Open(t.Context(), *c.Hub, Deps{Host: thisMachine}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.hub.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := s.hub.CreateNamespace(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	portal, _ := s.join("here")
	fs := portal.As(fabric.Root())
	text := map[string][]byte{}
	for _, name := range []string{"keep", "past", "gone"} {
		text[name] = bytes.Repeat([]byte(name), 50_000)
		if err := fs.Sync(t.Context(), write(t, fs, fs.Root(), name, text[name])); err != nil {
			t.Fatal(err)
		}
		if name == "past" {
			snapshot := &namespace.TakeSnapshot{Name: "yesterday", Root: fabric.RootIno, Path: "/"}
			if err := s.hub.main().Engine.TakeSnapshot(t.Context(), snapshot, true); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, name := range []string{"past", "gone"} {
		if _, err := fs.Remove(t.Context(), fs.Root(), name, fabric.RemoveFile, fabric.Cond{}); err != nil {
			t.Fatal(err)
		}
	}
	g := s.hub.main().Collector
	objects := func(f collect.Fate) int {
		t.Helper()
		r, err := g.Report(t.Context())
		if err != nil || r.Unknown.Objects != 0 || r.MissingPacks != 0 {
			t.Fatalf("report %+v: %v", r, err)
		}
		return r.Packs[f].Objects
	}
	for objects(collect.Condemn) != 1 || objects(collect.Keep) != 2 { // until the session lets go of the file
		time.Sleep(10 * time.Millisecond)
	}
	if err := g.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n, err := g.Undelete(t.Context(), nil); n != 1 || err != nil {
		t.Fatalf("%d packs taken back: %v", n, err)
	}
	if err := g.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	for objects(collect.Delete)+objects(collect.Wait) > 0 { // until the session is heard
		time.Sleep(10 * time.Millisecond)
		if err := g.Reap(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := objects(collect.Keep); n != 2 {
		t.Errorf("%d packs are left", n)
	}
	cold, _ := s.join("there")
	fs = cold.As(fabric.Root())
	if got := read(t, fs, fs.Root(), "keep"); !bytes.Equal(got, text["keep"]) {
		t.Error("the other file is damaged")
	}
	dir := fs.Root()
	for _, name := range []string{".snapshot", "yesterday"} {
		a, err := fs.Lookup(t.Context(), dir, name)
		if err != nil {
			t.Fatal(err)
		}
		dir = a.Ino
	}
	if got := read(t, fs, dir, "past"); !bytes.Equal(got, text["past"]) {
		t.Error("what the snapshot has is damaged")
	}
}
