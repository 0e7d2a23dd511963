package cache

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/internal/base/caller"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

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
	if drop(); !uncached() {
		t.Skip("this needs Linux 6.5, a free huge page, and a file system with O_DIRECT")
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
