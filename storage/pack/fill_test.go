package pack

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/storage"
)

const stepTime = 10 * time.Millisecond

// tricklingBucket takes stepTime for each partial.Step of a GET.
type tricklingBucket struct {
	storage.Bucket
	gets, bytes atomic.Int64
	// midway, if set, is called once when a GET has moved 2 MiB. The GET fails with its error.
	midway atomic.Pointer[func(context.Context) error]
}

func (b *tricklingBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	b.gets.Add(1)
	for from := 0; from < len(p); from += partial.Step {
		if from == 2<<20 {
			if hinder := b.midway.Swap(nil); hinder != nil {
				if err := (*hinder)(ctx); err != nil {
					return err
				}
			}
		}
		time.Sleep(stepTime)
		part := p[from:min(from+partial.Step, len(p))]
		if err := b.Bucket.Get(ctx, key, off+int64(from), part); err != nil {
			return err
		}
		b.bytes.Add(int64(len(part)))
		partial.Of(ctx, p).Advance(from + len(part))
	}
	return nil
}

// trickling returns a store, and the chunks of its only pack. Each has 1 MiB, and the first read will get the whole pack.
func trickling(t *testing.T) (*Store, *tricklingBucket, []storage.Ref) {
	writer, stored, x := start(t, Config{}, testHasher)
	chunks := storeFiles(t, writer, 1, 8, 1<<20)[0].chunks
	b := &tricklingBucket{Bucket: stored}
	s := New(Config{}, Deps{Bucket: b, Index: x, Hasher: testHasher})
	s.streams.leaving = 1
	return s, b, chunks
}

func TestAPackIsDeliveredAsItArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b, chunks := trickling(t)
		began := time.Now()
		for i := range chunks {
			fetchAll(t, s, storage.ReadAhead, chunks[i:i+1])
			if took, most := time.Since(began), time.Duration(2*i+3)*stepTime; took > most {
				t.Errorf("chunk %d came after %v, want at most %v", i, took, most)
			}
		}
		if b.gets.Load() != 1 {
			t.Errorf("%d GETs for one pack", b.gets.Load())
		}
	})
}

func TestReadersGoOnIfAPackBreaksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b, chunks := trickling(t)
		b.midway.Store(new(func(context.Context) error { return storage.ErrUnavailable }))
		for i := range chunks {
			fetchAll(t, s, storage.ReadAhead, chunks[i:i+1])
		}
		time.Sleep(2 * holdTime)
		if b.midway.Load() != nil || s.chunks.pending != 0 || s.chunks.held != 0 {
			t.Errorf("the GET did not fail, or %d bytes are pending and %d held", s.chunks.pending, s.chunks.held)
		}
	})
}

func TestAHedgeAsksOnlyForTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b, chunks := trickling(t)
		for range hedge.Cost { // teaches the usual time, and earns a hedge
			s.gets.Do(t.Context(), 9<<20, nil, func(context.Context) error {
				time.Sleep(20 * stepTime)
				return nil
			}, nil)
		}
		b.midway.Store(new(func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}))
		for i := range chunks {
			fetchAll(t, s, storage.ReadAhead, chunks[i:i+1])
		}
		if b.gets.Load() != 2 || b.bytes.Load() > 8<<20+64<<10 {
			t.Errorf("%d GETs moved %d bytes", b.gets.Load(), b.bytes.Load())
		}
	})
}

func TestALongReadGoesOnOverAChunkThatItDoesNotWant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writer, stored, x := start(t, Config{}, testHasher)
		chunks := storeFiles(t, writer, 1, 16, 128<<10)[0].chunks
		b := &tricklingBucket{Bucket: stored}
		s := New(Config{}, Deps{Bucket: b, Index: x, Hasher: testHasher})
		fetchAll(t, s, storage.Prefetch, slices.Concat(chunks[:4], chunks[5:10], chunks[11:]))
		if b.gets.Load() != 1 {
			t.Errorf("%d GETs", b.gets.Load())
		}
	})
}
