package pack

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// pacedBucket answers a GET after 30 ms at a fixed rate, and remembers the longest.
type pacedBucket struct {
	storage.Bucket
	rate float64 // bytes per second

	mu      sync.Mutex
	longest int
}

func (b *pacedBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	b.mu.Lock()
	b.longest = max(b.longest, len(p))
	b.mu.Unlock()
	time.Sleep(30*time.Millisecond + time.Duration(float64(len(p))/b.rate*float64(time.Second)))
	return b.Bucket.Get(ctx, key, off, p)
}

func TestOnlyFastConnectionsReadWholePacks(t *testing.T) {
	for _, c := range []struct {
		rate        float64
		least, most int
	}{{90e6, 15 << 20, 17 << 20}, {22e6, 5 << 20, 7 << 20}, {5e6, 2 << 20, 3 << 20}} {
		synctest.Test(t, func(t *testing.T) {
			writer, stored, x := start(t, Config{}, testHasher)
			chunks := storeFiles(t, writer, 1, 48, 1<<20)[0].chunks
			b := &pacedBucket{Bucket: stored, rate: c.rate}
			s := New(Config{}, Deps{Bucket: b, Index: x, Hasher: testHasher})
			for i := range chunks {
				fetchAll(t, s, storage.ReadAhead, chunks[i:i+1])
			}
			time.Sleep(2 * holdTime)
			if b.longest < c.least || b.longest > c.most {
				t.Errorf("at %.0f MB/s, the longest GET has %d bytes", c.rate/1e6, b.longest)
			}
		})
	}
}

func TestThePiecesOfARunAreReadSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, chunk = 5e6, 1 << 20
		writer, stored, x := start(t, Config{}, testHasher)
		chunks := storeFiles(t, writer, 1, 15, chunk)[0].chunks
		s := New(Config{}, Deps{Bucket: &pacedBucket{Bucket: stored, rate: rate}, Index: x, Hasher: testHasher})
		fetchAll(t, s, storage.ReadAhead, chunks[:1]) // this times the connection
		began := time.Now()
		fetchAll(t, s, storage.ReadAhead, chunks[4:10])
		if took := time.Since(began); took.Seconds() > 1.2*leastReach/rate {
			t.Errorf("the run took %v, which is longer than one short GET", took)
		}
		time.Sleep(2 * holdTime)
	})
}
