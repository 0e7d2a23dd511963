package hubnode

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
)

// returnOldHub starts a hub that was replaced until it has nothing left to do, as a service manager would.
// A test of a takeover must not be parallel: a start waits 6 s for an answer, and other tests can starve it under the race detector.
func (r *region) returnOldHub(t *testing.T) {
	t.Helper()
	r.link.blocked.Store(nil)
	if r.adjust == nil {
		onlyErrors := &slog.HandlerOptions{Level: slog.LevelError}
		r.adjust = func(deps *Deps) { deps.Log = slog.New(slog.NewTextHandler(t.Output(), onlyErrors)) }
	}
	eventually(t, "the old hub has parked its files", func() bool {
		if err := r.open(t.Context()); !errors.Is(err, replica.ErrReplaced) {
			t.Fatalf("the old hub's start: %v", err)
		}
		_, err := os.Stat(filepath.Join(r.cfg.Hub.Bucket.Path, "claims/parked-1"))
		return err == nil
	})
}

// parked returns the parked files by their original paths.
func (r *region) parked(t *testing.T) map[string]admin.ParkedFile {
	t.Helper()
	files, err := r.ParkedFiles(t.Context(), "main")
	must(t, err)
	byPath := map[string]admin.ParkedFile{}
	for _, f := range files {
		if _, twice := byPath[f.OriginalPath]; twice {
			t.Errorf("%s is parked twice", f.OriginalPath)
		}
		byPath[f.OriginalPath] = f
	}
	return byPath
}

func TestAReplacedHubParksWhatItsSuccessorLacks(t *testing.T) {
	ctx := t.Context()
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	old := east.root(t)
	synced(t, old, "untouched", noise(1, 100_000))
	edited := synced(t, old, "edited", []byte("shipped"))
	contested := synced(t, old, "contested", []byte("shipped"))
	restricted := synced(t, old, "restricted", []byte("only its mode changes"))
	awaitShipped(t, 2, east.testNode)

	east.link.block("")
	west.link.block("")
	west.takeOver(t, 2)
	overwrite(t, west.root(t), contested, "at the new hub")
	want := map[string][]byte{
		"/edited": []byte("at the old hub"), "/contested": []byte("also at the old hub"),
		"/run/shard": noise(2, 20<<20), "/run/done": {},
	}
	overwrite(t, old, edited, "at the old hub")
	overwrite(t, old, contested, "also at the old hub")
	run := makeDir(t, old, old.Root(), "run")
	for i := range 40 {
		want[fmt.Sprint("/run/copy-", i)] = noise(3, 50_000)
	}
	private := fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID, Mode: 0o700, UID: 1001}
	for path, data := range want {
		if name, ok := strings.CutPrefix(path, "/run/"); ok {
			ino := write(t, old, run, name, data)
			_, err := old.SetAttr(ctx, ino, private)
			must(t, errors.Join(err, old.Sync(ctx, ino)))
		}
	}
	for _, ino := range []fabric.Ino{run, restricted} {
		_, err := old.SetAttr(ctx, ino, private)
		must(t, err)
	}
	_, _, err := old.Make(ctx, old.Root(), "latest", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: "run"})
	must(t, errors.Join(err, old.Sync(ctx, old.Root())))
	east.stop()
	east.returnOldHub(t)
	must(t, os.Remove(filepath.Join(east.cfg.Hub.Bucket.Path, "claims/parked-1"))) // as if it had died just before its end
	east.returnOldHub(t)

	fs, parked := west.root(t), west.parked(t)
	paths := append(slices.Collect(maps.Keys(want)), "/run", "/latest")
	if got := slices.Sorted(maps.Keys(parked)); !slices.Equal(got, slices.Sorted(slices.Values(paths))) {
		t.Fatalf("parked: %v", got)
	}
	for path, data := range want {
		var got bytes.Buffer
		if err := fsutil.ReadFile(ctx, fs, parked[path].Path, &got); err != nil || !bytes.Equal(got.Bytes(), data) || parked[path].Incomplete {
			t.Errorf("%s is parked with %d bytes, as %+v: %v", path, got.Len(), parked[path], err)
		}
	}
	for _, path := range []string{"/run", "/run/shard", "/latest"} {
		must(t, fsutil.Unpark(ctx, fs, parked[path].Path, path))
	}
	for _, path := range []string{"/run", "/run/shard"} {
		if a, err := fsutil.Lookup(ctx, fs, path); err != nil || a.Mode != 0o700 || a.UID != 1001 {
			t.Errorf("%s came back with mode %o and owner %d: %v", path, a.Mode, a.UID, err)
		}
	}
	has(t, fs, "contested", []byte("at the new hub"))
	has(t, fs, "edited", []byte("shipped"))
	west.clean(t)
}

func TestAFileThatTheOldBucketHasLostIsListed(t *testing.T) {
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	awaitShipped(t, 2, east.testNode)
	east.link.block("")
	synced(t, east.root(t), "lost", noise(1, 100_000))
	packs := filepath.Join(east.cfg.Hub.Bucket.Path, east.main(t).Stream)
	east.stop()
	must(t, errors.Join(os.RemoveAll(packs), os.RemoveAll(filepath.Join(east.cfg.Hub.Data, "cache"))))
	west.link.block("")
	west.takeOver(t, 2)
	east.returnOldHub(t)
	if f := west.parked(t)["/lost"]; !f.Incomplete || f.Size != 0 {
		t.Errorf("it is parked as %+v", f)
	}
}

func TestAReplacedHubKeepsNamingANamespaceThatItsSuccessorLacks(t *testing.T) {
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	awaitShipped(t, 2, east.testNode)
	east.link.block("")
	west.link.block("")
	west.takeOver(t, 2)
	must(t, east.CreateNamespace(t.Context(), "late"))
	east.stop()
	east.returnOldHub(t)

	var log bytes.Buffer
	east.adjust = func(deps *Deps) { deps.Log = slog.New(slog.NewTextHandler(&log, nil)) }
	east.returnOldHub(t)
	if said := log.String(); !strings.Contains(said, "namespaces=[late]") || strings.Contains(said, "nothing is left") {
		t.Errorf("at a later start, it says:\n%s", said)
	}
}
