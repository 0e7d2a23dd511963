package cache

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// stepped sends a blob for each nil that it receives, and ends a fetch with any other error.
type stepped struct {
	transfer.Blobs
	steps chan error
}

func (s stepped) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range s.Blobs.Fetch(ctx, how, refs) {
			if failure := <-s.steps; failure != nil {
				yield(storage.Blob{}, failure)
				return
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

// putFile stores a file of n chunks behind the cache.
func (r *rig) putFile(firstSeed byte, n int) (f cachedFile) {
	for i := range n {
		ref, raw := r.put(firstSeed+byte(i), 70_001)
		f.refs = append(f.refs, ref)
		f.raw = append(f.raw, raw...)
	}
	return f
}

func TestAStalledFetchWithholdsAndLosesNothingThatHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		f := r.putFile(0, 3)
		source := stepped{r.blobs, make(chan error)}
		r.store.SetBlobs(source)
		filled := make(chan error)
		go func() { filled <- r.store.Fill(t.Context(), storage.ReadAhead, f.refs) }()
		source.steps <- nil
		source.steps <- nil
		synctest.Wait()
		for range 2 {
			got := make([]byte, 100_000)
			err := r.store.ReadParts(t.Context(), storage.Demand, f.parts(got, 0), func() { t.Error("the read counts as a miss") })
			if err != nil || !bytes.Equal(got, f.raw[:len(got)]) {
				t.Fatalf("wrong bytes, or %v", err)
			}
		}
		source.steps <- storage.ErrUnavailable
		if err := <-filled; !errors.Is(err, storage.ErrUnavailable) {
			t.Errorf("the fill returned %v", err)
		}
		got := make([]byte, 140_000)
		if used := r.store.Stats().WarmedUsed; used != 2 {
			t.Errorf("%d blobs count as used", used)
		}
		if !r.store.readHits(t.Context(), f.parts(got, 0)) || !bytes.Equal(got, f.raw[:len(got)]) {
			t.Error("what had arrived is not cached")
		}
	})
}

func TestFilesThatArriveInTurnsStayApartOnTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chunks = 14
		r := newRig(t, Config{})
		files := []cachedFile{r.putFile(0, chunks), r.putFile(100, chunks)}
		source := stepped{r.blobs, make(chan error)}
		r.store.SetBlobs(source)
		for _, f := range files {
			go r.store.Fill(t.Context(), storage.ReadAhead, f.refs)
		}
		for range 2 * chunks {
			synctest.Wait()
			source.steps <- nil
		}
		synctest.Wait()
		r.store.Close()
		r.open(Config{})
		for _, f := range files {
			var hits []hit
			for _, p := range f.parts(make([]byte, len(f.raw)), 0) {
				hits = append(hits, hit{Span: p.span()})
			}
			if !r.store.locateLocked(hits) || adjacent(hits) != chunks {
				t.Errorf("only %d of %d chunks are adjacent", adjacent(hits), chunks)
			}
		}
	})
}

func TestABatchMaySpanSegmentsRepeatItselfAndExceedTheCache(t *testing.T) {
	for _, cfg := range []Config{{}, {Segment: 1 << 20}, {Capacity: 2 << 20}} {
		r := newRig(t, cfg)
		var blobs []storage.Blob
		for i := range 3 * maxAdjacent {
			ref, raw := r.put(byte(i-i/7), 70_001)
			blobs = append(blobs, rawBlob(ref, storage.Chunk, raw))
		}
		r.store.AddAll(blobs)
		if st := r.store.Stats(); st.Unwritten != 0 || st.Bytes > st.Limit {
			t.Errorf("%+v: %+v", cfg, st)
		}
		r.store.Close()
		r.open(cfg)
		if cfg.Capacity > 0 {
			blobs = blobs[len(blobs)-10:]
		}
		for i, b := range blobs {
			if raw, _ := r.store.Peek(b.Ref); !bytes.Equal(raw, b.Data) {
				t.Errorf("%+v: blob %d is missing", cfg, i)
			}
		}
	}
}

func TestAStalledWriteKeepsItsBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		var frozen atomic.Bool
		p := openPool(t, Config{}, freezable(&frozen, disk.Op.Changes))
		var lent [][]byte
		s := openStore(t, p, "a", Deps{Blobs: r.blobs, Verify: r.hasher.Verify})
		f := r.putFile(0, 3)
		frozen.Store(true)
		go s.Fill(t.Context(), storage.Prefetch, f.refs)
		synctest.Wait()
		p.mu.Lock()
		for _, ref := range f.refs[:2] {
			lent = append(lent, s.flights[ref].raw)
		}
		p.mu.Unlock()
		time.Sleep(2 * stallLimit)
		if s.Stats().Unwritten != 3 || !bytes.Equal(bytes.Join(lent, nil), f.raw[:2*f.refs[0].Len]) {
			t.Error("the write was not given up, or its buffers were reused")
		}
		frozen.Store(false)
		time.Sleep(2 * time.Hour)
	})
}
