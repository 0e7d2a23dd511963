package cache

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// soleOwner is a site in which one other node owns everything.
type soleOwner struct{ *counting }

func (o soleOwner) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref, _ []Run) iter.Seq2[storage.Blob, error] {
	return o.counting.Fetch(ctx, how, refs)
}

func (soleOwner) FormerOwner(Run) Peer { return nil }
func (soleOwner) Lender(Run) Peer      { return nil }
func (soleOwner) PeerBytes() int64     { return 0 }
func (soleOwner) HasPeers() bool       { return true }
func (o soleOwner) Owner(Run) Peer     { return o }
func (soleOwner) Avoid(error)          {}

const (
	testMemory = 1 << 20
	testChunk  = 60_000
)

// withMemory runs a test in simulated time, on a store that has memory for 15 chunks.
func withMemory(t *testing.T, dir disk.Dir, borrows bool, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.store.Close()
		deps := Deps{Blobs: r.blobs, Verify: r.hasher.Verify}
		if borrows {
			deps.Site = soleOwner{r.blobs}
		}
		r.store = openStore(t, openPool(t, Config{Memory: testMemory}, Disk{Dir: dir}), "a", deps)
		test(t, r)
		if r.store.Close(); r.store.Stats().Memory != 0 {
			t.Error("a closed store keeps memory")
		}
	})
}

// readChunks reads the chunks with some seeds, and returns how many had to be fetched.
func (r *rig) readChunks(from, to byte) int64 {
	before := r.store.Stats().Misses
	for i := from; i < to; i++ {
		r.read(r.put(i, testChunk))
	}
	return r.store.Stats().Misses - before
}

func (r *rig) holdChunks(from, to byte) (refs []storage.Ref) {
	for i := from; i < to; i++ {
		ref, _ := r.put(i, testChunk)
		refs = append(refs, ref)
	}
	if _, err := r.store.FillRuns(r.t.Context(), FillOptions{Class: storage.Prefetch, Score: 2}, refs, nil); err != nil {
		r.t.Error(err)
	}
	return refs
}

func (r *rig) expectOnDisk(blobs int) {
	r.t.Helper()
	synctest.Wait()
	if got, memory := r.store.pool.Stats().Blobs, r.store.Stats().Memory; got != blobs || memory > testMemory {
		r.t.Errorf("%d blobs are on the disk, want %d; %d bytes are in memory", got, blobs, memory)
	}
}

func TestAPeersChunkIsWrittenOnlyWhenItComesAgain(t *testing.T) {
	withMemory(t, disk.NewMem(), true, func(t *testing.T, r *rig) {
		r.readChunks(0, 50)
		if misses := r.readChunks(40, 50); misses != 0 {
			t.Errorf("%d of the latest chunks were fetched again", misses)
		}
		r.expectOnDisk(0)
		r.readChunks(0, 20)
		r.expectOnDisk(20)
	})
}

func TestChunksThatAreReadOnceReachTheDiskOnlyIfPinned(t *testing.T) {
	withMemory(t, disk.NewMem(), false, func(t *testing.T, r *rig) {
		var refs []storage.Ref
		once := map[storage.Ref]bool{}
		for i := range byte(10) {
			ref, _ := r.put(i, testChunk)
			refs = append(refs, ref)
			once[ref] = i < 7
		}
		if _, err := r.store.FillRuns(t.Context(), FillOptions{Class: storage.Prefetch, Score: 2, ReadOnce: once}, refs, nil); err != nil {
			t.Fatal(err)
		}
		r.expectOnDisk(3)
		r.store.Pin(refs[:1])
		if misses := r.readChunks(0, 10); misses != 0 {
			t.Errorf("%d chunks were fetched again", misses)
		}
		r.store.Release(refs)
		r.expectOnDisk(4)
	})
}

func TestHeldChunksLeaveMemoryOnlyForTheDisk(t *testing.T) {
	withMemory(t, disk.NewMem(), true, func(t *testing.T, r *rig) {
		refs := r.holdChunks(0, 20)
		r.expectOnDisk(5)
		want := BlobState{Presence: Resident, Score: 2, Unread: true}
		if got := r.store.State(refs[5]); got != want {
			t.Errorf("in memory: %+v", got)
		}
		r.store.Release(refs[:5])
		for range memoryChecks + 1 {
			r.store.pool.Check()
		}
		r.expectOnDisk(15)
		if got := r.store.State(refs[5]); got != want || r.store.Stats().Memory != 0 || r.readChunks(5, 20) != 0 {
			t.Errorf("after a long pause: %+v, %+v", got, r.store.Stats())
		}
	})
}

func TestPinsHandoversAndEvictionsReachChunksInMemory(t *testing.T) {
	withMemory(t, disk.NewMem(), true, func(t *testing.T, r *rig) {
		refs := r.holdChunks(0, 4)
		r.store.Pin(refs[:1])
		if bytes := r.store.Evict(refs[:3]); bytes != 2*testChunk || r.store.Has(refs[1]) {
			t.Errorf("%d bytes were evicted", bytes)
		}
		r.expectOnDisk(1)
		pinned, _ := r.put(4, testChunk)
		r.store.Pin([]storage.Ref{pinned})
		r.readChunks(4, 5)
		r.expectOnDisk(2)
		absent, _ := r.put(5, testChunk)
		if _, err := r.store.FillFrom(t.Context(), soleOwner{r.blobs}, []storage.Ref{refs[3], absent}); err != nil {
			t.Fatal(err)
		}
		r.expectOnDisk(4)
	})
}

func TestASlowDiskIsBypassedUntilItRecovers(t *testing.T) {
	var delay atomic.Int64
	dir := disk.Faulty(disk.NewMem(), func(op disk.Op, _ string) error {
		if op == disk.OpWrite {
			time.Sleep(time.Duration(delay.Load()))
		}
		return nil
	})
	withMemory(t, dir, false, func(t *testing.T, r *rig) {
		delay.Store(int64(50 * time.Millisecond))
		began := time.Now()
		r.readChunks(0, 100)
		if took := time.Since(began); took > 1200*time.Millisecond {
			t.Errorf("the reads took %v, of 10 s that the disk needs", took)
		}
		time.Sleep(time.Minute)
		if st := r.store.Stats(); st.Memory != 0 || r.readChunks(90, 100) != 0 {
			t.Errorf("the disk has not caught up with what was in memory: %+v", st)
		}
		delay.Store(0)
		for i := range byte(60) {
			r.readChunks(100+i, 101+i)
			synctest.Wait()
		}
		before := r.store.pool.Stats().Blobs
		r.readChunks(200, 250)
		if r.expectOnDisk(before + 50); r.store.pool.lag.slow() {
			t.Error("the disk still counts as slow")
		}
	})
}

// A buffer that is returned too early is overwritten, so a reader would see wrong bytes.
func TestReadersRaceWithWhatEmptiesTheMemory(t *testing.T) {
	withMemory(t, disk.NewMem(), true, func(_ *testing.T, r *rig) {
		var all sync.WaitGroup
		for _, remove := range []func([]storage.Ref){r.store.Release, r.store.Pin, func(refs []storage.Ref) { r.store.Evict(refs) }} {
			all.Go(func() { r.readChunks(0, 60) })
			all.Go(func() {
				for i := range byte(60) {
					remove(r.holdChunks(i, i+1))
					r.store.pool.Check()
				}
			})
		}
		all.Wait()
	})
}
