package cache

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// freezable returns a disk on which the chosen operations take an hour while frozen is set.
func freezable(frozen *atomic.Bool, hangs func(disk.Op) bool) Disk {
	return Disk{Dir: disk.Faulty(disk.NewMem(), func(op disk.Op, _ string) error {
		if frozen.Load() && hangs(op) {
			time.Sleep(time.Hour)
		}
		return nil
	})}
}

func TestAFrozenDiskIsPassedOverUntilItAnswers(t *testing.T) {
	for name, readable := range map[string]bool{"writes hang": true, "everything hangs": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Config{})
				r.store.Close()
				var frozen atomic.Bool
				p := openPool(t, Config{}, freezable(&frozen, func(op disk.Op) bool { return op.Changes() || !readable }), Disk{Dir: disk.NewMem()})
				r.store = openStore(t, p, "a", Deps{Blobs: r.blobs, Verify: r.hasher.Verify})
				misses := func(from, to byte) int64 {
					before := r.store.Stats().Misses
					for i := from; i < to; i++ {
						r.read(r.put(i, 10_000))
					}
					return r.store.Stats().Misses - before
				}
				misses(0, 5)

				frozen.Store(true)
				began := time.Now()
				misses(5, 10)
				readAll(t, r.store, add(r.store, 0, 5, 10_000))
				if old, fresh := misses(0, 5), misses(6, 10); (old == 0) != readable || fresh > 0 {
					t.Errorf("%d misses on the frozen disk, and %d on the other", old, fresh)
				}
				p.Check()
				other := openStore(t, p, "b", Deps{})
				if err := p.Purge("c"); !errors.Is(err, errStalled) {
					t.Errorf("a purge ends with %v", err)
				}
				if st := p.Stats(); time.Since(began) > 2*stallLimit || st.Disks[0].Err != errStalled || st.Disks[1].Err != nil {
					t.Errorf("after %v: %+v", time.Since(began), st)
				}

				frozen.Store(false)
				time.Sleep(2 * time.Hour)
				p.Check()
				before := p.Stats().Disks[0].Bytes
				readAll(t, other, add(other, 0, 5, 10_000))
				if n, st := misses(0, 5), p.Stats(); n > 0 || st.Disks[0].Err != nil || st.Disks[0].Bytes <= before || st.Corrupt > 0 {
					t.Errorf("%d misses after the thaw: %+v", n, st)
				}
			})
		})
	}
}

func TestUncopiedBlobsAreReleasedUnlessTheDiskStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frozen atomic.Bool
		s := openStore(t, openPool(t, Config{}, freezable(&frozen, disk.Op.Changes)), "a", Deps{})
		for i, stalls := range []bool{false, true} {
			frozen.Store(stalls)
			ref, raw := fake(i, 10_000)
			released := s.AddAllUncopied([]storage.Blob{rawBlob(ref, storage.Chunk, raw)})
			if cached := s.ReadCached(ref, make([]byte, len(raw))); released == stalls || cached == stalls {
				t.Errorf("the disk stalls: %v; released: %v; cached: %v", stalls, released, cached)
			}
		}
		frozen.Store(false)
		time.Sleep(2 * time.Hour)
	})
}

func TestABusyDiskIsNeverTakenOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frozen atomic.Bool
		d := freezable(&frozen, disk.Op.Changes)
		p := openPool(t, Config{}, d)
		s := openStore(t, p, "a", Deps{})
		kept := add(s, 0, 3, 10_000)
		for i := range 2 * maxFaults {
			frozen.Store(true)
			ref, raw := fake(100+i, 10_000)
			s.Add(ref, storage.Chunk, raw)
			clear(raw)
			frozen.Store(false)
			time.Sleep(2 * time.Hour)
		}
		kept = append(kept, add(s, 3, 6, 10_000)...)
		p.Close()
		p = openPool(t, Config{}, d)
		if n := p.Stats().Blobs; n != len(kept) {
			t.Fatalf("%d blobs after a restart, want %d", n, len(kept))
		}
		readAll(t, openStore(t, p, "a", Deps{}), kept)
	})
}
