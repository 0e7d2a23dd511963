package pack

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/transfer"
)

// These tests rely on the tag "invariants", under which a buffer is overwritten as soon as it is returned.

// ReleasesBodies makes all tests of the package reuse buffers.
func (b *bucket) ReleasesBodies() storage.Bucket { return b }

func putNoise(t *testing.T, s *Store, seed uint64, count, size int) (blobs []storage.Blob, refs []storage.Ref) {
	for i := range uint64(count) {
		blobs = append(blobs, noise(seed<<16+i, size))
		refs = append(refs, blobs[i].Ref)
	}
	if err := s.Put(t.Context(), storage.Upload, blobs); err != nil {
		t.Error(err)
	}
	return blobs, refs
}

func TestABlobOutlivesTheEvictionOfItsPack(t *testing.T) {
	s, b, _ := start(t, Config{Cache: 50_000, Linger: time.Microsecond}, testHasher)
	blobs, refs := putNoise(t, s, 1, 4, 10_000)
	first := s.chunks.order[0]
	n := 0
	for got, err := range s.Fetch(t.Context(), transfer.Request{Class: storage.Demand}, refs) {
		putNoise(t, s, uint64(2+n), 4, 10_000)
		if err != nil || !bytes.Equal(got.Data, blobs[n].Data) {
			t.Fatalf("blob %d has changed while it was in use: %v", n, err)
		}
		if !first.dropped || first.buf == nil {
			t.Fatal("the pack should be evicted, and keep its buffer")
		}
		n++
	}
	if n != len(refs) || b.gets != 0 || first.buf != nil {
		t.Errorf("%d blobs with %d GETs; buffer returned: %v", n, b.gets, first.buf == nil)
	}
}

// keeping is a bucket that keeps the memory that it is given.
type keeping struct {
	*mem.Bucket
	mu     sync.Mutex
	bodies map[string][]byte
}

func (k *keeping) Put(ctx context.Context, key string, body []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.bodies[key] = body
	return k.Bucket.Put(ctx, key, body)
}

func TestABucketMayKeepItsBodies(t *testing.T) {
	k := &keeping{Bucket: &mem.Bucket{}, bodies: map[string][]byte{}}
	s := New(Config{Namespace: "ns", Incarnation: "t", Cache: 1, Linger: time.Microsecond},
		Deps{Bucket: k, Index: newIndex(), Hasher: testHasher, Wall: time.Now, Rand: rand.NewChaCha8([32]byte{})})
	go s.Run(t.Context())
	for i := range uint64(8) {
		putNoise(t, s, i, 2, 10_000)
	}
	if len(k.bodies) != 8 {
		t.Fatalf("%d packs", len(k.bodies))
	}
	for key, body := range k.bodies {
		stored := make([]byte, len(body))
		if err := k.Get(t.Context(), key, 0, stored); err != nil || !bytes.Equal(stored, body) {
			t.Errorf("the body of %s was reused: %v", key, err)
		}
	}
}

func TestReadersAndWritersShareBuffers(t *testing.T) {
	s, _, _ := start(t, Config{Cache: 400_000, Target: 150_000, MaxGet: 30_000, Whole: 1, Linger: time.Microsecond}, testHasher)
	var wg sync.WaitGroup
	for worker := range uint64(4) {
		wg.Go(func() {
			var all []storage.Ref
			for round := range uint64(6) {
				_, refs := putNoise(t, s, worker<<8+round, 12, 8000)
				all = append(all, refs...)
				n := 0
				for b, err := range s.Fetch(t.Context(), transfer.Request{Class: storage.Demand}, all) {
					if err == nil {
						_, err = testHasher.Verify(b, nil)
					}
					if err != nil {
						t.Error(err)
					}
					if n++; round%2 == 1 && n == len(all)/2 {
						break
					}
				}
			}
		})
	}
	wg.Wait()
	for _, sp := range s.chunks.order {
		if sp.users != 0 {
			t.Errorf("a span of %s has %d users left", sp.key, sp.users)
		}
	}
}

// stalledCache never finishes writing the blobs that it has not copied.
type stalledCache struct {
	mapCache
	writing []storage.Blob
}

func (c *stalledCache) AddAllUncopied(blobs []storage.Blob) bool {
	c.writing = blobs
	return false
}

func TestAStalledCacheKeepsAPreloadedPack(t *testing.T) {
	s, _, x := start(t, Config{}, testHasher)
	blobs, refs := putNoise(t, s, 1, 1, 10_000)
	cache := &stalledCache{}
	s.deps.Cache = cache
	if !s.preload(t.Context(), x.at[refs[0]]) || len(cache.writing) != 1 {
		t.Fatalf("%d blobs were preloaded without a copy", len(cache.writing))
	}
	if !bytes.Equal(cache.writing[0].Data, blobs[0].Data) {
		t.Error("the pack's buffer was reused during the write")
	}
}

// watchedBucket calls a function before it stores an object.
type watchedBucket struct {
	storage.Bucket
	beforePut func()
}

func (b watchedBucket) Put(ctx context.Context, key string, body []byte) error {
	b.beforePut()
	return b.Bucket.Put(ctx, key, body)
}

func TestPutReturnsItsBuffersBeforeThePackIsStored(t *testing.T) {
	s, b, _ := start(t, Config{Target: 1 << 20}, testHasher)
	bufpool.LimitIdle(math.MaxInt64) // or a pool that earlier tests have filled drops the buffer
	blob := noise(1, 900<<10)
	buf := bufpool.Get(len(blob.Data))
	blob.Data = append((*buf)[:0], blob.Data...)
	returned := false
	s.deps.Bucket = watchedBucket{b, func() {
		clear(blob.Data)
		returned = bufpool.Get(len(blob.Data)) == buf
	}}
	if err := s.Put(t.Context(), storage.Upload, []storage.Blob{blob}, buf); err != nil || !returned {
		t.Fatalf("the buffer was back in the pool: %t; %v", returned, err)
	}
	fetchAll(t, New(s.cfg, s.deps), storage.Demand, []storage.Ref{blob.Ref}) // verifies it
}
