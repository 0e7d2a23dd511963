package cache

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// fake returns blob number i with a made-up name, which Add does not check.
func fake(i, n int) (storage.Ref, []byte) {
	ref := storage.Ref{Len: uint32(n)}
	binary.LittleEndian.PutUint64(ref.Sum[:], uint64(i))
	return ref, bytes.Repeat([]byte{byte(i) | 1, byte(i >> 8), byte(i >> 16)}, n/3+1)[:n]
}

// add stores the fake blobs from..to-1.
func add(s *Store, from, to, size int) (refs []storage.Ref) {
	for i := from; i < to; i++ {
		ref, raw := fake(i, size)
		s.Add(ref, storage.Chunk, raw)
		refs = append(refs, ref)
	}
	return refs
}

func resident(s *Store, refs []storage.Ref) (n int) {
	for _, ref := range refs {
		if s.Has(ref) {
			n++
		}
	}
	return n
}

// readAll reads cached fake blobs once, in pieces, and checks their bytes.
func readAll(t *testing.T, s *Store, refs []storage.Ref) {
	t.Helper()
	p := make([]byte, 8192)
	for _, ref := range refs {
		_, want := fake(int(binary.LittleEndian.Uint64(ref.Sum[:])), int(ref.Len))
		for off := 0; off < len(want); off += len(p) {
			n, err := s.ReadAt(t.Context(), ref, p, int64(off))
			if err != nil || !bytes.Equal(p[:n], want[off:off+n]) {
				t.Fatalf("read %v at %d: %v", ref, off, err)
			}
		}
	}
}

// allocated returns the disk space that the files in a directory take, and their number.
func allocated(t *testing.T, dir string) (bytes int64, files int) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		if st, err := os.Stat(name); err == nil {
			bytes += st.Sys().(*syscall.Stat_t).Blocks * 512
		}
	}
	return bytes, len(names)
}

func TestEvictionOrder(t *testing.T) {
	const size = 40_000
	s := newRig(t, Config{Capacity: 1 << 20}).store
	refs := add(s, 0, 7, size)
	pinned, high, low, plain, releasedLast, releasedFirst, revived := refs[0:1], refs[1:2], refs[2:3], refs[3:4], refs[4:5], refs[5:6], refs[6:7]
	s.Pin(pinned)
	s.Keep(high, 3)
	s.Keep(low, 1)
	s.Release(releasedLast)
	s.Keep(releasedLast, 2)
	s.Release(slices.Concat(revived, releasedFirst, releasedLast))
	readAll(t, s, revived)
	if st := s.Stats(); st.Kept != 2*size || st.Pinned != size {
		t.Errorf("stats: %+v", st)
	}
	want := slices.Concat(releasedFirst, releasedLast, plain, revived, low, high)
	var got []storage.Ref
	for i := 100; i < 140; i++ {
		ref, raw := fake(i, size)
		s.Pin([]storage.Ref{ref})
		s.Add(ref, storage.Chunk, raw)
		for _, ref := range refs {
			if !s.Has(ref) && !slices.Contains(got, ref) {
				got = append(got, ref)
			}
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("evicted %v, want %v", got, want)
	}
	if st := s.Stats(); st.Bytes > st.Limit || st.Unwritten == 0 || st.Kept != 0 {
		t.Errorf("a fully pinned cache: %+v", st)
	}
}

func TestPinsAreCounted(t *testing.T) {
	s := newRig(t, Config{}).store
	refs := add(s, 0, 1, 5000)
	s.Pin(refs)
	s.Pin(refs)
	s.Unpin(refs)
	if n := s.Evict(refs); n != 0 || !s.State(refs[0]).Pinned {
		t.Errorf("evicted %d bytes of a pinned blob", n)
	}
	s.Unpin(refs)
	if n := s.Evict(refs); n != 5000 || s.State(refs[0]) != (BlobState{}) || s.Stats().Bytes != 0 {
		t.Errorf("evicted %d bytes: %+v", n, s.Stats())
	}
	if n := testing.AllocsPerRun(100, func() { s.State(refs[0]) }); n != 0 {
		t.Errorf("State allocates %v times", n)
	}
}

// noPunch is a file system without hole punching.
type noPunch struct{ inner }

type inner = disk.Dir

func (d noPunch) Open(name string, m disk.Mode) (disk.File, error) {
	f, err := d.inner.Open(name, m)
	if err != nil {
		return nil, err
	}
	return noPunchFile{f}, nil
}

type noPunchFile struct{ disk.File }

func (noPunchFile) Punch(int64, int64) error { return syscall.EOPNOTSUPP }

// A training job keeps the cache full of blobs that it releases in random order.
func TestRandomReleaseWastesLittle(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("counts bytes for a single caller, which is slow under the race detector")
	}
	for _, c := range []struct {
		name            string
		punch           bool
		live, rewritten float64
	}{{"holes", true, 0.95, 0.15}, {"compaction only", false, 0.70, 2}} {
		t.Run(c.name, func(t *testing.T) {
			cfg := Config{Capacity: 32 << 20}
			r := newRig(t, cfg)
			reopen := func() {
				r.store.Close()
				d, err := disk.OS(r.path)
				if err != nil {
					t.Fatal(err)
				}
				if !c.punch {
					d = noPunch{d}
				}
				r.openOn(cfg, d)
			}
			reopen()
			s, rng := r.store, rand.New(rand.NewPCG(1, 2))
			var kept, all []storage.Ref
			var written int64
			for i := range 3000 {
				size := 20_000 + rng.IntN(110_000)
				for s.Stats().Kept+int64(size) > int64(c.live*float64(cfg.Capacity)) {
					j := rng.IntN(len(kept))
					s.Release(kept[j : j+1])
					kept = slices.Delete(kept, j, j+1)
				}
				ref := add(s, i, i+1, size)
				s.Keep(ref, 1)
				kept, all, written = append(kept, ref...), append(all, ref...), written+int64(size)
				s.pool.background.Wait()
			}
			st := s.Stats()
			onDisk, files := allocated(t, r.path)
			t.Logf("%d bytes in %d files on disk, %d counted; rewrote %.1f %%", onDisk, files, st.Bytes, 100*float64(st.Rewritten)/float64(written))
			if n := resident(s, kept); n != len(kept) {
				t.Fatalf("%d of %d kept blobs are cached", n, len(kept))
			}
			if onDisk > cfg.Capacity*102/100 || files > 120 || float64(st.Rewritten) > c.rewritten*float64(written) {
				t.Error("too much space, too many files or too much rewriting")
			}
			before := resident(s, all)
			reopen()
			readAll(t, r.store, kept)
			if now := r.store.Stats(); resident(r.store, all) != before || now.Corrupt != 0 || max(now.Bytes-st.Bytes, st.Bytes-now.Bytes) > 64<<10 {
				t.Errorf("after a restart: %d blobs, not %d; %+v", resident(r.store, all), before, now)
			}
		})
	}
}

// If the record of an eviction is lost in a crash, the blob is a plain miss.
func TestALostEvictionIsNotCorruption(t *testing.T) {
	r := newRig(t, Config{})
	add(r.store, 0, 1, 1000)
	ref, raw := r.put(1, 100_000)
	r.read(ref, raw)
	r.store.Evict([]storage.Ref{ref})
	r.store.Close()
	if err := os.Truncate(filepath.Join(r.path, tableName(1)), 3*entryLen); err != nil {
		t.Fatal(err)
	}
	r.open(Config{})
	r.read(ref, raw)
	if st := r.store.Stats(); st.Corrupt != 0 || st.Misses != 1 {
		t.Errorf("%+v", st)
	}
}

func TestACrawlerEvictsNeitherWorkingSetNorPrefetch(t *testing.T) {
	const size = 30_000
	r := newRig(t, Config{Capacity: 6 << 20})
	s := r.store
	working := add(s, 0, 100, size)
	readAll(t, s, working)
	if n := s.Stats().Reused; n != 0 {
		t.Errorf("one pass in pieces counts as %d reused bytes", n)
	}
	readAll(t, s, working)
	if n := s.Stats().Reused; n != 100*size {
		t.Errorf("%d reused bytes after the second pass", n)
	}
	var ahead []storage.Ref
	for i := range 40 {
		ref, _ := r.put(byte(i), size)
		ahead = append(ahead, ref)
	}
	if err := s.Fill(t.Context(), storage.Prefetch, ahead); err != nil {
		t.Fatal(err)
	}
	crawl := func(from, to int) {
		for i := from; i < to; i++ {
			readAll(t, s, add(s, i, i+1, size))
		}
	}
	crawl(1000, 1300)
	if n := resident(s, ahead); n != len(ahead) {
		t.Errorf("%d of %d prefetched blobs are left", n, len(ahead))
	}
	crawl(1300, 2200)
	if w, a, st := resident(s, working), resident(s, ahead), s.Stats(); w != len(working) || a != 0 || st.Reused != 0 {
		t.Errorf("after a long crawl: %d of the working set, %d never read, %d bytes recently reused", w, a, st.Reused)
	}
}

func TestANewWorkingSetReplacesTheOld(t *testing.T) {
	s := newRig(t, Config{Capacity: 4 << 20}).store
	misses := 0
	for _, first := range []int{0, 1000} {
		for range 8 {
			misses = 0
			for i := first; i < first+100; i++ {
				if ref, _ := fake(i, 30_000); !s.Has(ref) {
					misses++
				}
				readAll(t, s, add(s, i, i+1, 30_000))
			}
		}
	}
	if misses > 5 {
		t.Errorf("%d misses in the eighth pass over a set that fits", misses)
	}
}

func TestABlobLargerThanASegmentIsCached(t *testing.T) {
	s := newRig(t, Config{Capacity: 8 << 20}).store
	readAll(t, s, slices.Concat(add(s, 0, 1, 100), add(s, 1, 2, storage.MaxRaw), add(s, 2, 3, 100)))
}

func TestFlights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{Flights: 1, Batch: 1})
		s := r.store
		present, raw := r.put(0, 1000)
		r.read(present, raw)
		sent, _ := r.put(1, 2000)
		queued, rawQueued := r.put(2, 3000)
		taken, rawTaken := r.put(3, 4000)
		r.blobs.gate = make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() { s.Fill(t.Context(), storage.Prefetch, []storage.Ref{sent}) })
		synctest.Wait()
		wg.Go(func() {
			if n, err := s.FillRuns(t.Context(), FillOptions{Class: storage.Prefetch, Score: 2}, []storage.Ref{present, sent, queued, taken}, nil); n != 7000 || err != nil {
				t.Errorf("FillRuns: %d bytes, %v", n, err)
			}
		})
		synctest.Wait()
		s.Keep([]storage.Ref{sent}, 3)
		if st := s.State(sent); st != (BlobState{Presence: InFlight, Score: 3}) {
			t.Errorf("in flight: %+v", st)
		}
		if err := s.Take(r.hasher.Seal(storage.Chunk, rawTaken, nil)); err != nil {
			t.Error(err)
		}
		wg.Go(func() { r.read(queued, rawQueued) })
		synctest.Wait()
		r.blobs.mu.Lock()
		if r.blobs.fetched[queued] != 1 {
			t.Error("a reader waits behind a prefetch that was not sent")
		}
		r.blobs.mu.Unlock()
		close(r.blobs.gate)
		wg.Wait()
		synctest.Wait()
		for ref, score := range map[storage.Ref]uint32{present: 2, sent: 3, queued: 2, taken: 2} {
			if st := s.State(ref); st.Presence != Resident || st.Score != score {
				t.Errorf("%v: %+v, want score %d", ref, st, score)
			}
		}
		if r.blobs.fetched[queued] != 1 || r.blobs.fetched[taken] != 0 {
			t.Errorf("fetched in vain: %v", r.blobs.fetched)
		}
		s.Close()
	})
}

// Readers race with eviction, hole punching, compaction and the closing of files.
func TestConcurrentUseServesOnlyRightBytes(t *testing.T) {
	r := newRig(t, Config{Capacity: 1 << 20, Segment: 128 << 10, OpenFiles: 4})
	var refs []storage.Ref
	var raws [][]byte
	for i := range 200 {
		ref, raw := r.put(byte(i), 1+i*i)
		refs, raws = append(refs, ref), append(raws, raw)
	}
	var wg sync.WaitGroup
	for g := range 6 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(g), 0))
			for range 1500 {
				i := rng.IntN(len(refs))
				var err error
				switch one := refs[i : i+1]; rng.IntN(8) {
				case 0:
					r.store.Evict(one)
				case 1:
					r.store.Release(one)
				case 2:
					_, err = r.store.FillRuns(t.Context(), FillOptions{Class: storage.Prefetch, Score: uint32(i % 4)}, one, nil)
				default:
					p := make([]byte, len(raws[i]))
					if _, err = r.store.ReadAt(t.Context(), refs[i], p, 0); err == nil && !bytes.Equal(p, raws[i]) {
						err = errors.New("wrong bytes")
					}
				}
				if err != nil {
					t.Errorf("blob %d: %v", i, err)
					return
				}
			}
		})
	}
	wg.Wait()
	r.store.pool.background.Wait()
	r.store.Evict(refs)
	if st := r.store.Stats(); st.Corrupt != 0 || st.Bytes != 0 || st.Kept != 0 || st.Reused != 0 {
		t.Errorf("after evicting everything: %+v", st)
	}
}
