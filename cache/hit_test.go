package cache

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/storage"
)

// cachedFile is consecutive blobs, cached in that order.
type cachedFile struct {
	refs []storage.Ref
	raw  []byte
}

func (r *rig) cacheFile(sizes ...int) (f cachedFile) {
	for i, n := range sizes {
		ref, raw := r.put(byte(i), n)
		r.read(ref, raw)
		f.refs, f.raw = append(f.refs, ref), append(f.raw, raw...)
	}
	return f
}

// parts returns the parts that fill dst from offset off.
func (f cachedFile) parts(dst []byte, off int) (parts []Part) {
	for _, ref := range f.refs {
		if n := min(int(ref.Len)-off, len(dst)); n > 0 {
			parts, dst = append(parts, Part{Ref: ref, Off: int64(off), Dst: dst[:n]}), dst[n:]
		}
		off = max(off-int(ref.Len), 0)
	}
	return parts
}

func (r *rig) onlySegment() string {
	names, _ := filepath.Glob(filepath.Join(r.path, "*"+suffix))
	return names[0]
}

// flip changes a byte of the only segment.
func (r *rig) flip(at int64) {
	f, err := os.OpenFile(r.onlySegment(), os.O_RDWR, 0)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	f.ReadAt(b[:], at)
	b[0] ^= 1
	if _, err := f.WriteAt(b[:], at); err != nil {
		r.t.Fatal(err)
	}
}

func TestAdjacentRecordsAreReadTogether(t *testing.T) {
	r, random := newRig(t, Config{}), rand.New(rand.NewPCG(1, 1))
	sizes := []int{blockSize, 1, 2 * blockSize, storage.MaxRaw, storage.MaxRaw - 1, storage.MaxRaw - 2}
	for range 3 * fewHits {
		sizes = append(sizes, 1+random.IntN(40_000))
	}
	f := r.cacheFile(sizes...)
	buf := make([]byte, len(f.raw))
	for i := range 200 {
		off, n := 0, len(f.raw)
		if i > 0 {
			off = len(f.raw) - 1 - random.IntN(2<<20)
			n = 1 + random.IntN(len(f.raw)-off)
		}
		if !r.store.readHits(t.Context(), f.parts(buf[:n], off)) || !bytes.Equal(buf[:n], f.raw[off:off+n]) {
			t.Fatalf("the short path did not read %d bytes at %d", n, off)
		}
	}
}

func TestDamageAnywhereInAdjacentRecordsIsFound(t *testing.T) {
	sizes := []int{40_000, 20_000, 40_000}
	second := recordLen(40_000)
	third := second + recordLen(20_000)
	for _, at := range []int64{10, second - 20_000, second - 1, second + 10, third - 1, third + sumsAt, third + 100, third + 10_000} {
		r := newRig(t, Config{})
		f := r.cacheFile(sizes...)
		r.flip(at)
		got := make([]byte, 35_000)
		misses := 0
		err := r.store.ReadParts(t.Context(), storage.Demand, f.parts(got, 30_000), func() { misses++ })
		if misses != 1 {
			t.Errorf("damage at %d counts as %d misses", at, misses)
		}
		if corrupt := r.store.Stats().Corrupt; err != nil || !bytes.Equal(got, f.raw[30_000:65_000]) || corrupt != 1 {
			t.Errorf("damage at %d: %v, %d corrupt", at, err, corrupt)
		}
	}
}

func TestOneReadDropsARunOfDamagedRecords(t *testing.T) {
	const size = 20_000
	r := newRig(t, Config{})
	f := r.cacheFile(size, size, size, size, size, size)
	for i := range int64(4) {
		r.flip(i*recordLen(size) + size/2)
	}
	r.read(f.refs[0], f.raw[:size])
	if damaged, intact := r.cached(f.refs[1:4]), r.cached(f.refs[4:]); damaged != 0 || intact != 2 {
		t.Errorf("%d damaged and %d intact records are cached", damaged, intact)
	}
}

// splice puts a range of f into a pipe, as a front end does. It returns nil if the cache declines.
func (r *rig) splice(f cachedFile, off, n int) io.Reader {
	var spans []Span
	for _, p := range f.parts(make([]byte, n), off) {
		spans = append(spans, p.span())
	}
	out, in, err := os.Pipe()
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { out.Close() })
	defer in.Close()
	if !r.store.Extents(spans, func(fd uintptr, off, n int64) bool {
		moved, err := unix.Splice(int(fd), &off, int(in.Fd()), nil, int(n), unix.SPLICE_F_NONBLOCK)
		return err == nil && moved == n
	}) {
		return nil
	}
	return out
}

func TestSplicedBytesOutliveTheirEviction(t *testing.T) {
	r := newRig(t, Config{Splice: true})
	f := r.cacheFile(100_000, 100_000, 100_000, 100_000)
	pipe := r.splice(f, 180_000, 40_000)
	if pipe == nil {
		t.Fatal("cached blobs were not spliced")
	}
	// Whether a hole shows in the pipe depends on how the kernel has grouped the pages, so look at the file too.
	before, _ := os.ReadFile(r.onlySegment())
	r.store.Evict(f.refs[1:3])
	if after, err := os.ReadFile(r.onlySegment()); err != nil || !bytes.Equal(before, after) {
		t.Errorf("an eviction has changed the segment; %v", err)
	}
	if r.splice(f, 180_000, 40_000) != nil {
		t.Error("evicted blobs were spliced")
	}
	r.store.Evict(f.refs)
	if got, err := io.ReadAll(pipe); err != nil || !bytes.Equal(got, f.raw[180_000:220_000]) {
		t.Errorf("the pipe's bytes have changed; %v", err)
	}
}

func TestRecordsOfAnEarlierProcessAreCheckedBeforeTheyAreSpliced(t *testing.T) {
	r := newRig(t, Config{})
	f := r.cacheFile(100, 100_000, 100, 100_000)
	if r.splice(f, 0, 100) != nil {
		t.Error("a cache that punches holes has spliced")
	}
	r.store.Close()
	r.flip(recordLen(100) + recordLen(100_000) - 1)
	r.flip(2*recordLen(100) + recordLen(100_000) - 1)
	r.open(Config{Splice: true})
	for range 2 {
		for off, intact := range map[int]bool{0: true, 100: false, 100_100: false, 100_200: true} {
			if got := r.splice(f, off, 100) != nil; got != intact {
				t.Errorf("at %d: spliced %v, want %v", off, got, intact)
			}
		}
	}
}
