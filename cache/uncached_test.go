package cache

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// probeUncachedReads asks the kernel, and not the code under test, whether a file can be read past the page cache.
func probeUncachedReads(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var pages unix.Cachestat_t
	if err := unix.Cachestat(uint(fd), &unix.CachestatRange{}, &pages, 0); err != nil {
		return err
	}
	if pages.Cache > 0 {
		return errors.New("the file stays in memory")
	}
	memory, err := unix.Mmap(-1, 0, 4<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE)
	if err != nil {
		return err
	}
	defer unix.Munmap(memory)
	_, err = unix.Pread(fd, memory[:4096], 0)
	return errors.Join(err, unix.Madvise(memory, unix.MADV_COLLAPSE))
}

func TestAStreamThatItsReaderCachesSkipsThePageCacheAndIsChecked(t *testing.T) {
	r := newRig(t, Config{})
	f := r.putFile(0, 20)
	dir, err := disk.OS(r.path)
	if err := errors.Join(err, r.store.Fill(t.Context(), storage.Demand, f.refs)); err != nil {
		t.Fatal(err)
	}
	segment, err := dir.Open(filepath.Base(r.onlySegment()), disk.ReadWrite)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	drop := func() {
		fd, _ := segment.Fd()
		if err := errors.Join(segment.Sync(), unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED)); err != nil {
			t.Fatal(err)
		}
	}
	uncached := func() bool { return disk.ReadUncached(segment, 0, len(f.raw), func([]byte) {}) }
	drop()
	if !uncached() {
		if err := probeUncachedReads(r.onlySegment()); err != nil {
			t.Skipf("this needs Linux 6.5, a free huge page, and a file system with O_DIRECT: %v", err)
		}
		if !uncached() { // the first attempt may have found no free huge page
			t.Fatal("the machine supports uncached reads, but ReadUncached declines")
		}
	}
	caching := context.WithValue(t.Context(), caller.CachesKey{}, true)
	read := func(off int, corrupt int64) {
		got := make([]byte, 1<<20)
		err := r.store.ReadParts(caching, storage.Demand, f.parts(got, off), func() {})
		if st := r.store.Stats(); err != nil || !bytes.Equal(got, f.raw[off:][:len(got)]) || st.Corrupt != corrupt {
			t.Errorf("at %d: %v, %d corrupt", off, err, st.Corrupt)
		}
	}
	for _, off := range []int{0, 1, blockSize, 50_000, 70_001, len(f.raw) - 1<<20} {
		read(off, 0)
	}
	if !uncached() {
		t.Error("the reads have filled the page cache")
	}
	r.flip(500_000)
	drop()
	read(0, 1)
}

func TestOnlyLargePiecesAndWholeFilesGoWithoutReadAhead(t *testing.T) {
	for name, c := range map[string]struct {
		chunk, off, n int
		gap           int64 // between records
		want          bool
	}{
		"a stream":                 {70_000, 100, 1 << 20, 0, true},
		"a scattered stream":       {70_000, 100, 1 << 20, 1, false},
		"small steps":              {70_000, 100, 128 << 10, 0, false},
		"the end of a large chunk": {2 << 20, 3 << 19, 1 << 19, 0, false},
		"an image":                 {70_000, 0, 140_000, 0, true},
		"a source file":            {20_000, 0, 20_000, 0, false},
	} {
		f := cachedFile{refs: slices.Repeat([]storage.Ref{{Len: uint32(c.chunk)}}, 20)}
		var hits []hit
		for i, p := range f.parts(make([]byte, c.n), c.off) {
			hits = append(hits, hit{Span: p.span(), at: int64(i) * (recordLen(p.Ref.Len) + c.gap)})
		}
		if needsNoReadAhead(hits) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
