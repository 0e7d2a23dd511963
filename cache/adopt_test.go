package cache

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
)

var adoptConfig = Config{Capacity: 1 << 30}

// withAdoption runs a test on a cache that has adopted a file, whose first name is then removed.
func withAdoption(t *testing.T, garbage int, test func(*testing.T, copyRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := copyRig{rig: newRig(t, adoptConfig)}
		r.cachedFile = r.putFile(0, 40)
		path := writeTemp(t, append(slices.Clip(r.raw), make([]byte, garbage)...))
		a := r.store.Adopt(path)
		for ref, off := range r.chunks {
			a.Add(ref, r.raw[off:][:ref.Len], off)
		}
		r.store.Commit(a)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		test(t, r)
	})
}

func writeTemp(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "data")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (r copyRig) restartAdopting() {
	r.store.Close()
	r.open(adoptConfig)
	synctest.Wait()
}

func TestAnAdoptedFileIsNeverWrittenAgain(t *testing.T) {
	withAdoption(t, 0, func(t *testing.T, r copyRig) {
		for range 2 {
			if fetched := r.readFile(); fetched > 0 || len(r.named(suffix)) > 0 {
				t.Errorf("%d bytes were fetched, and there are the segments %q", fetched, r.named(suffix))
			}
			r.expectSpace(1)
			r.restartAdopting()
		}
		heads, _ := os.ReadFile(r.named(headsSuffix)[0])
		golden.Format(t, "testdata/heads-v2.golden", heads)
	})
}

func TestAnAdoptedFileCountsWholeUntilItIsRemoved(t *testing.T) {
	const garbage = 5 << 20
	withAdoption(t, garbage, func(t *testing.T, r copyRig) {
		r.store.Evict(r.refs[1:])
		for range 2 {
			if got, want := r.store.Stats().Bytes, int64(len(r.raw)+garbage); got < want || got > want+20_000 {
				t.Errorf("the cache counts %d bytes for a file of %d", got, want)
			}
			r.restartAdopting()
		}
		r.store.Pin(r.refs[:1])
		r.store.pool.shrinkTo(1 << 20)
		if r.store.Stats().Bytes > 1<<20 || len(r.named(copySuffix)) > 0 || !r.store.Has(r.refs[0]) {
			t.Errorf("want the pinned chunk alone, and have %+v", r.store.Stats())
		}
	})
}

func TestDamageInAnAdoptedFileIsFetchedAgain(t *testing.T) {
	withAdoption(t, 0, func(t *testing.T, r copyRig) {
		damaged := slices.Clone(r.raw)
		damaged[100_000]++
		if err := os.WriteFile(r.named(copySuffix)[0], damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if fetched := r.readFile(); fetched != int64(r.refs[1].Len) {
			t.Errorf("%d bytes were fetched, want one chunk", fetched)
		}
	})
}

func TestSomeCachesAdoptNothing(t *testing.T) {
	for name, c := range map[string]struct {
		cfg  Config
		form func(disk.Dir) disk.Dir
	}{
		"small":     {Config{Capacity: 64 << 20}, func(d disk.Dir) disk.Dir { return d }},
		"encrypted": {adoptConfig, encrypted},
		"elsewhere": {adoptConfig, func(disk.Dir) disk.Dir { return disk.NewMem() }},
	} {
		top := t.TempDir()
		dir, err := disk.OS(top)
		if err != nil {
			t.Fatal(err)
		}
		s := openStore(t, openPool(t, c.cfg, Disk{Dir: c.form(dir)}), "a", Deps{})
		adoption := s.Adopt(writeTemp(t, []byte("in the clear")))
		if links, _ := filepath.Glob(top + "/a/cache/*"); adoption != nil || len(links) > 0 {
			t.Errorf("%s: the cache has %q", name, links)
		}
	}
}

func TestAJournalOnAnotherMountIsLoggedOnce(t *testing.T) {
	const elsewhere = "/dev/null"
	if err := os.Link(elsewhere, filepath.Join(t.TempDir(), "link")); !errors.Is(err, syscall.EXDEV) {
		t.Fatalf("%s is not on another mount: %v", elsewhere, err)
	}
	r := newRig(t, adoptConfig)
	var log strings.Builder
	r.store.pool.slog = slog.New(slog.NewTextHandler(&log, nil))
	for range 2 {
		if r.store.Adopt(elsewhere) != nil {
			t.Fatal("the file was adopted")
		}
	}
	if strings.Count(log.String(), "written twice") != 1 {
		t.Errorf("the log has %q", log.String())
	}
}
