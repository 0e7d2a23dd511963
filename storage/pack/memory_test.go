package pack

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// slowBucket takes a second for each PUT, and counts those in progress.
type slowBucket struct {
	storage.Bucket
	puts *atomic.Int64
}

func (b slowBucket) Put(ctx context.Context, key string, body []byte) error {
	b.puts.Add(1)
	defer b.puts.Add(-1)
	time.Sleep(time.Second)
	return b.Bucket.Put(ctx, key, body)
}

func newSharing(name string, cfg Config, m *Memory, puts *atomic.Int64) *Store {
	x := newIndex()
	cfg.Namespace, cfg.Incarnation = name, "test1"
	return New(cfg, Deps{
		Bucket: slowBucket{&bucket{x: x}, puts}, Index: x, Hasher: testHasher, Wall: time.Now,
		Rand: seeded{rand.New(rand.NewPCG(1, 2))}, Memory: m,
	})
}

func TestStoresShareTheMemoryForPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const target, room = 4000, 3
		m := NewMemory(budget.Shares{Packs: room * target})
		var puts atomic.Int64
		var wg sync.WaitGroup
		for i := range 10 {
			s := newSharing(fmt.Sprint(i), Config{Target: target}, m, &puts)
			go s.Run(t.Context())
			for j := range uint64(6) {
				wg.Go(func() {
					if err := s.Put(t.Context(), storage.Upload, []storage.Blob{noise(j, 1000+500*int(j))}); err != nil {
						t.Error(err)
					}
				})
			}
		}
		for range 20 {
			if time.Sleep(time.Second / 3); puts.Load() > room {
				t.Errorf("%d packs are being written", puts.Load())
			}
		}
		wg.Wait()
		if synctest.Wait(); !m.writing.TryTake(room * target) {
			t.Error("memory was not given back")
		}
	})
}

func TestAClosedStoreGivesItsMemoryBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 8 * 4000
		m := NewMemory(budget.Shares{Packs: size})
		s := newSharing("ns", Config{Target: 4000, Writers: 1}, m, new(atomic.Int64))
		ctx, stop := context.WithCancel(t.Context())
		stop()
		s.Run(ctx)
		for i := range uint64(20) {
			if err := s.Put(t.Context(), storage.Upload, []storage.Blob{noise(i, 3500)}); !errors.Is(err, storage.ErrUnavailable) {
				t.Fatal(err)
			}
		}
		if !m.writing.TryTake(size) {
			t.Error("memory was not given back")
		}
	})
}

// The inner fetch is like any other while a client that does not read holds the whole share.
func TestAFetchWithoutMemoryGoesOnInSmallRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2 << 20
		m := NewMemory(budget.Shares{Packs: 32 << 20, Reads: size})
		s := newSharing("ns", Config{}, m, new(atomic.Int64))
		go s.Run(t.Context())
		refs := storeFiles(t, s, 1, 48, 64<<10)[0].chunks
		for range s.Fetch(t.Context(), transfer.Request{Class: storage.Demand}, refs) {
			got, began := 0, time.Now()
			for _, err := range s.Fetch(t.Context(), transfer.Request{Class: storage.Demand}, refs) {
				if got++; err != nil {
					t.Error(err)
				}
			}
			if got != len(refs) || time.Since(began) != budget.Patience {
				t.Errorf("%d blobs of %d after %v", got, len(refs), time.Since(began))
			}
			break
		}
		if !m.reading[storage.Demand].TryTake(size) {
			t.Error("memory was not given back")
		}
	})
}

func TestSlowPrefetchLeavesMemoryForMoreUrgentReads(t *testing.T) {
	for _, c := range [][2]storage.Class{
		{storage.Prefetch, storage.Demand}, {storage.Prefetch, storage.ReadAhead}, {storage.ReadAhead, storage.Demand},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSharing("ns", Config{}, NewMemory(budget.Shares{Packs: 32 << 20, Reads: 8 << 20}), new(atomic.Int64))
			go s.Run(t.Context())
			refs := storeFiles(t, s, 1, 16, 64<<10)[0].chunks
			for range 20 {
				go func() {
					for range s.Fetch(t.Context(), transfer.Request{Class: c[0]}, refs) {
						<-t.Context().Done()
					}
				}()
			}
			synctest.Wait()
			got, began := 0, time.Now()
			for _, err := range s.Fetch(t.Context(), transfer.Request{Class: c[1]}, refs) {
				if err == nil {
					got++
				}
			}
			if got != len(refs) || time.Since(began) > 0 {
				t.Errorf("%v behind %v: %d blobs of %d after %v", c[1], c[0], got, len(refs), time.Since(began))
			}
		})
	}
}
