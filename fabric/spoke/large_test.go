package spoke_test

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// largeFile is a file that a test writes, and what it should hold.
type largeFile struct {
	fabric.File
	ino    fabric.Ino
	want   []byte
	random *rand.ChaCha8
}

func newLargeFile(t *testing.T, at fabric.FS, name string) *largeFile {
	f := &largeFile{ino: makeFile(t, at, name, ""), random: rand.NewChaCha8([32]byte{name[0]})}
	f.File = must[fabric.File](t)(at.Open(t.Context(), f.ino, fabric.OpenWrite))
	return f
}

func (f *largeFile) write(t *testing.T, off, n int) {
	f.want = append(f.want, make([]byte, max(off+n-len(f.want), 0))...)
	f.random.Read(f.want[off:][:n])
	if _, _, err := f.WriteAt(t.Context(), f.want[off:][:n], int64(off)); err != nil {
		t.Error(err)
	}
}

// checkAt reads the file at a spoke, and returns how many bytes that has fetched.
func (f *largeFile) checkAt(t *testing.T, s *local.Spoke) int64 {
	t.Helper()
	before := s.Cache().Stats().FetchedRaw
	reader := must[fabric.File](t)(s.Portal("main").As(fabric.Root()).Open(t.Context(), f.ino, fabric.OpenRead))
	defer reader.Close(t.Context())
	got := make([]byte, len(f.want)+1)
	if n, err := reader.ReadAt(t.Context(), got, 0); err != nil || !bytes.Equal(got[:n], f.want) {
		t.Errorf("the file has %d other bytes, want %d: %v", n, len(f.want), err)
	}
	return s.Cache().Stats().FetchedRaw - before
}

// segmentBytes returns what the caches of a test's spokes have written as records.
func segmentBytes(t *testing.T) (bytes int64) {
	filepath.WalkDir(filepath.Dir(t.TempDir()), func(path string, e fs.DirEntry, _ error) error {
		if filepath.Ext(path) == ".segment" {
			bytes += must[fs.FileInfo](t)(e.Info()).Size()
		}
		return nil
	})
	return bytes
}

func TestLargeWritesAreCachedWithoutASecondCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 16 << 20
		h := local.NewHub(t)
		s := h.Shaped("gpu", spoke.Config{}, local.ParseShape(t, "20ms,1gbit"), 1<<30)
		at, before := s.Portal("main").As(fabric.Root()), segmentBytes(t)
		ranks := []*largeFile{newLargeFile(t, at, "a"), newLargeFile(t, at, "b")}
		var saving sync.WaitGroup
		for _, f := range ranks {
			saving.Go(func() {
				for off := 0; off < size; off += 1 << 20 {
					f.write(t, off, 1<<20)
				}
				if err := f.Sync(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		saving.Wait()
		if copied := segmentBytes(t) - before; copied > size/4 {
			t.Errorf("the cache has copied %d of %d bytes", copied, 2*size)
		}
		s.Restart()
		for _, f := range ranks {
			if fetched := f.checkAt(t, s); fetched > 0 {
				t.Errorf("the writer has fetched %d bytes of its own file", fetched)
			}
		}
	})
}

// A download in parallel parts spreads each data file of the journal over the whole file.
func TestScatteredLargeWritesTakeTheirOwnSizeInTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts, partSize = 4, 16 << 20
		h := local.NewHub(t)
		h.Journal.Segment = 16 << 20
		s := h.Shaped("gpu", spoke.Config{}, local.ParseShape(t, "20ms,1gbit"), 1<<30)
		f := newLargeFile(t, s.Portal("main").As(fabric.Root()), "f")
		for off := 0; off < partSize; off += 1 << 20 {
			for part := range parts {
				f.write(t, part*partSize+off, 1<<20)
			}
		}
		if err := f.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if charged := s.Cache().Stats().Bytes; charged > parts*partSize*3/2 {
			t.Errorf("the cache counts %d bytes, want about the file's %d", charged, parts*partSize)
		}
		if fetched := f.checkAt(t, s); fetched > 0 {
			t.Errorf("the writer has fetched %d bytes of its own file", fetched)
		}
	})
}

// Writes of any size overtake and overwrite each other, and the spoke is killed before it has published them.
func TestDisorderlyLargeWritesSurviveAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, random := local.NewHub(t), rand.New(rand.NewPCG(1, 2))
		h.Journal.Segment = 4 << 20
		s := h.Shaped("gpu", spoke.Config{}, local.ParseShape(t, "20ms,1gbit"), 1<<30)
		f := newLargeFile(t, s.Portal("main").As(fabric.Root()), "f")
		for round := range 2 {
			for range 60 {
				n := []int{64, 100_000, 200_001, 1 << 20}[random.IntN(4)]
				f.write(t, max(len(f.want)+100_000-random.IntN(300_000), 0), n)
			}
			f.write(t, 3<<20, 500_000)
			if round == 0 && f.Sync(t.Context()) != nil {
				t.Fatal("the fsync has failed")
			}
		}
		s.Kill()
		s.Start()
		if err := s.FlushAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		if fetched := f.checkAt(t, s); fetched > 0 || s.Cache().Stats().Corrupt > 0 {
			t.Errorf("the writer has fetched %d bytes of its own file: %+v", fetched, s.Cache().Stats())
		}
		f.checkAt(t, h.Default("other"))
	})
}
