package cache

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/storage"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // the second empties the sync.Pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// openFilesIn counts the process's descriptors for files in a directory.
func openFilesIn(dir string) (n int) {
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, dir) {
			n++
		}
	}
	return n
}

// dropPages takes a directory's files out of the page cache.
func dropPages(t *testing.T, dir string) {
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		f.Sync()
		unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		f.Close()
	}
}

// The blobs are tiny, to save disk space. Their number per segment is that of a cache of 730 GB with
// chunks of the usual size, so the index, the tables and the number of files are what they would be
// there. `make cachescale` runs this with ten million.
func TestALargeCacheStartsSmall(t *testing.T) {
	const size, perSegment = 8, 2440
	blobs, cfg := 200_000, Config{Segment: perSegment * recordLen(size), OpenFiles: 32}
	full := os.Getenv("SPOKEFS_CHUNKS") != ""
	if full {
		var err error
		if blobs, err = strconv.Atoi(os.Getenv("SPOKEFS_CHUNKS")); err != nil {
			t.Fatal(err)
		}
		cfg.OpenFiles = 0
	} else if testing.Short() {
		blobs /= 10
	}
	r := newRig(t, cfg)
	before := liveHeap()
	report := func(when string) {
		t.Helper()
		heap, files, st := liveHeap()-before, openFilesIn(r.path), r.store.pool.Stats()
		t.Logf("%s: %d blobs in %d segments, %.1f MB of memory, %d open files", when, st.Blobs, st.Segments, float64(heap)/1e6, files)
		// Blobs of one length share 2^42 keys, so about one in a million collides with another at full size.
		if st.Blobs > blobs || st.Blobs < blobs-blobs/300_000 || heap > 20*int64(blobs)+500_000 || files > cfg.WithDefaults().OpenFiles {
			t.Errorf("want %d blobs, 20 bytes for each, and %d files", blobs, cfg.WithDefaults().OpenFiles)
		}
	}
	for i := range blobs {
		add(r.store, i, i+1, size)
	}
	report("filled")
	r.store.Close()
	if full {
		dropPages(t, r.path)
	}
	start := time.Now()
	r.open(cfg)
	t.Logf("ready in %v", time.Since(start).Round(time.Millisecond))
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		ref, _ := fake(rng.IntN(blobs), size)
		readAll(t, r.store, []storage.Ref{ref})
	}
	report("restarted and read")
	for i := range blobs / 10 {
		ref, _ := fake(i*10+rng.IntN(10), size)
		r.store.Evict([]storage.Ref{ref})
		add(r.store, blobs+i, blobs+i+1, size)
	}
	report("a tenth replaced")
}
