package pack

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// saturatedBucket stores a megabyte per second for each request.
type saturatedBucket struct{ storage.Bucket }

func (b saturatedBucket) Put(ctx context.Context, key string, body []byte) error {
	time.Sleep(time.Duration(len(body)) * time.Microsecond)
	return b.Bucket.Put(ctx, key, body)
}

func TestASmallPutDoesNotWaitForTheEndsOfLargeFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b, _ := start(t, Config{}, testHasher)
		s.deps.Bucket = saturatedBucket{b}
		var large sync.WaitGroup
		for seed := range uint64(2) { // one pack is being written, and the next is open
			large.Go(func() { putNoise(t, s, 100*seed, 24, 128<<10) })
			time.Sleep(time.Second)
		}
		began := time.Now()
		putNoise(t, s, 1000, 1, 100_000)
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("a Put for which the store needs 100 ms took %v", took)
		}
		large.Wait()
	})
}

func TestAnAmplePackDoesNotWaitForTheOneBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b, _ := start(t, Config{}, testHasher)
		s.deps.Bucket = saturatedBucket{b}
		began := time.Now()
		var puts sync.WaitGroup
		for seed := range uint64(4) { // three would fit into a pack
			puts.Go(func() { putNoise(t, s, 100*seed, 40, 128<<10) })
			time.Sleep(100 * time.Millisecond)
		}
		puts.Wait()
		if took := time.Since(began); took > 6*time.Second {
			t.Errorf("four Puts for each of which the store needs 5.2 s took %v", took)
		}
	})
}
