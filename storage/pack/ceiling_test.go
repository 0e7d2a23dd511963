package pack

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// shrunk is how many bytes each byte of these tests stands for.
const shrunk = 1000

// cloudBucket takes 40 ms per request, and moves 90 MB/s on each of its connections.
type cloudBucket struct {
	storage.Bucket
	conns chan struct{}
}

func (b cloudBucket) transfer(p []byte) {
	b.conns <- struct{}{}
	time.Sleep(40*time.Millisecond + time.Duration(len(p))*shrunk*time.Second/90e6)
	<-b.conns
}

func (b cloudBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	b.transfer(p)
	return b.Bucket.Get(ctx, key, off, p)
}

func (b cloudBucket) Put(ctx context.Context, key string, body []byte) error {
	b.transfer(body)
	return b.Bucket.Put(ctx, key, body)
}

// startLarge runs a store with the limits of a hub node with 64 cores and 512 GiB, but without any cache.
func startLarge(t *testing.T) *Store {
	s, b, _ := start(t, Config{Writers: 64, Target: 16 << 20 / shrunk, Gap: 64 << 10 / shrunk, Cache: 1}, testHasher)
	s.deps.Bucket = cloudBucket{b, make(chan struct{}, percore.BucketConnectionsOf(64))}
	return s
}

func TestCeilingOfColdSmallFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fetches, batch = 32, 128 // two spoke nodes have that many prefetches under way
		s := startLarge(t)
		files := storeFiles(t, s, fetches*batch, 1, 110_000/shrunk)
		rand.New(rand.NewPCG(1, 2)).Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		began := time.Now()
		spent := bottleneck.Begin(nil)
		var wg sync.WaitGroup
		for some := range slices.Chunk(files, batch) {
			var roots, chunks []storage.Ref
			for _, f := range some {
				roots, chunks = append(roots, f.root), append(chunks, f.chunks...)
			}
			wg.Go(func() {
				for _, refs := range [][]storage.Ref{roots, chunks} {
					for _, err := range s.Fetch(t.Context(), transfer.Request{Class: storage.Prefetch, Spent: spent}, refs) {
						if err != nil {
							t.Error(err)
						}
					}
				}
			})
		}
		wg.Wait()
		rate := float64(len(files)) / time.Since(began).Seconds()
		limit, _ := spent.Split(fetches * time.Since(began)).Limit()
		if t.Logf("%.0f files a second, limited by the %v", rate, limit); rate < 20_000 || limit != bottleneck.Bucket {
			t.Error("want at least 20,000, and the bucket")
		}
	})
}

func TestCeilingOfUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const puts, rounds, size = 112, 4, 15 << 20 // that many Puts fit into the default upload memory
		s, began := startLarge(t), time.Now()
		var wg sync.WaitGroup
		for i := range uint64(puts) {
			wg.Go(func() {
				for round := range uint64(rounds) {
					if err := s.Put(t.Context(), storage.Upload, []storage.Blob{noise(round*puts+i, size/shrunk)}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		rate := puts * rounds * size / time.Since(began).Seconds() / 1e9
		if t.Logf("%.1f GB/s", rate); rate < 3 {
			t.Error("want at least 3")
		}
	})
}
