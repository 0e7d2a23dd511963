package pack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// Missing implements transfer.Blobs. It pins nothing; the hub logs the pins.
func (s *Store) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	if err := ctx.Err(); err != nil {
		return dst, err
	}
	if len(refs) > storage.MaxBatch {
		return dst, fmt.Errorf("%d refs: %w", len(refs), storage.ErrInvalid)
	}
	found, err := s.deps.Index.Locate(ctx, refs, nil)
	if err != nil {
		return dst, err
	}
	for i, l := range found {
		if l.Key == "" || l.Gone {
			dst = append(dst, refs[i])
		}
	}
	return dst, nil
}

// place is a wanted blob and where it is.
type place struct {
	ref storage.Ref
	Location
}

// cacheRef is the blob's name in the BlobCache, which holds it in its stored form.
func (p place) cacheRef() storage.Ref {
	r := storage.Ref{Sum: p.ref.Sum, Len: p.Len}
	r.Sum[0] ^= byte(p.Form)
	return r
}

// run is what one read returns: blobs of one pack that lie near each other, and are all cached or all not.
type run struct {
	places   []place
	off, end int64
	wanted   int64 // bytes of the blobs, without the gaps
	cached   bool  // the BlobCache has it
}

// maxCachedRun is the most bytes in a run of cached blobs: enough for a small file, and few enough for a CPU's cache.
const maxCachedRun = 512 << 10

func runOf(p place) run {
	return run{places: []place{p}, off: int64(p.Off), end: int64(p.Off) + int64(p.Len), wanted: int64(p.Len)}
}

// Fetch implements transfer.Blobs.
func (s *Store) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if err := ctx.Err(); err != nil {
			yield(storage.Blob{}, err)
			return
		}
		if len(refs) > storage.MaxBatch || how.Class >= storage.Classes {
			yield(storage.Blob{}, fmt.Errorf("%d refs of class %d: %w", len(refs), how.Class, storage.ErrInvalid))
			return
		}
		seen := make(map[storage.Ref]bool, len(refs))
		var once []storage.Ref
		for _, r := range refs {
			if !seen[r] {
				seen[r] = true
				once = append(once, r)
			}
		}
		found, err := s.deps.Index.Locate(ctx, once, nil)
		if err != nil {
			yield(storage.Blob{}, err)
			return
		}
		var places []place
		for i, l := range found {
			if b, ok := s.nodes.get(once[i]); ok && l.Key != "" {
				if !yield(b, nil) {
					return
				}
			} else if l.Key != "" {
				places = append(places, place{once[i], l})
			} else if !yield(storage.Blob{Ref: once[i]}, fmt.Errorf("blob %s: %w", once[i], storage.ErrNotExist)) {
				return
			}
		}
		s.get(ctx, how, s.runs(how.Class, places), yield)
	}
}

// runs groups places into reads.
func (s *Store) runs(c storage.Class, places []place) []run {
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Off, b.Off))
	})
	var out []run
	for _, p := range places {
		next := runOf(p)
		next.cached = s.deps.Cache != nil && s.deps.Cache.Has(p.cacheRef())
		if n := len(out); n > 0 && s.mergeable(c, out[n-1], next) {
			out[n-1].extend(next)
		} else {
			out = append(out, next)
		}
	}
	return out
}

// gapShare is the divisor of a run's bytes that gives the longest gap after it.
const gapShare = 2

// mergeable reports whether one GET should read both runs, and if so pays for the gap between them.
func (s *Store) mergeable(c storage.Class, a, b run) bool {
	gap := b.off - a.end
	// A long run goes on over the chunks that its reader has already, as after some scattered reads.
	isNear := gap <= max(int64(s.cfg.Gap), a.wanted/gapShare)
	if a.cached != b.cached || a.places[0].Key != b.places[0].Key || !isNear || b.end-a.off > int64(s.cfg.MaxGet) {
		return false
	}
	if a.cached {
		return gap <= 0 && b.end-a.off <= maxCachedRun
	}
	if gap <= 0 || c == storage.Scrub {
		return true
	}
	s.readMu.Lock()
	defer s.readMu.Unlock()
	return s.spansFor(a).allowance.spendAll(gap)
}

// result is a run's bytes.
type result struct {
	run      run
	data     []byte
	err      error
	verified bool    // it came from the BlobCache
	buf      *[]byte // if not nil, data is in this pooled buffer
	span     *span   // if not nil, data is in this span, which must be released
}

// get reads runs, a few at a time, and yields their blobs.
func (s *Store) get(ctx context.Context, how transfer.Request, runs []run, yield func(storage.Blob, error) bool) {
	runs, readers, held := s.admit(ctx, how.Class, runs)
	defer s.reading[how.Class].Give(held)
	spent, idle := how.Spent, time.Now()
	deliver := func(r result) bool {
		if !r.run.cached {
			spent.Add(bottleneck.Bucket, time.Since(idle))
		}
		more := s.deliver(ctx, how, r, yield)
		idle = time.Now()
		return more
	}
	if len(runs) == 1 {
		deliver(s.read(ctx, how.Class, runs[0]))
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	results := make(chan result)
	var next atomic.Int64
	for range readers {
		wg.Go(func() {
			stack.GrowForBucket()
			for i := next.Add(1) - 1; int(i) < len(runs); i = next.Add(1) - 1 {
				r := s.read(ctx, how.Class, runs[i])
				select {
				case results <- r:
				case <-ctx.Done():
					s.release(r.span)
					return
				}
			}
		})
	}
	for range runs {
		select {
		case r := <-results:
			if !deliver(r) {
				return
			}
		case <-ctx.Done():
			yield(storage.Blob{}, ctx.Err())
			return
		}
	}
}

// deliver yields the blobs of a run and reports whether the caller wants more.
func (s *Store) deliver(ctx context.Context, how transfer.Request, r result, yield func(storage.Blob, error) bool) bool {
	defer bufpool.Put(r.buf)
	defer s.release(r.span)
	if r.err != nil && ctx.Err() != nil {
		yield(storage.Blob{}, ctx.Err())
		return false
	}
	for _, p := range r.run.places {
		verify, keep := s.treatment(how, p, r)
		b, err := s.unpack(p, r, verify)
		if errors.Is(err, storage.ErrCorrupt) && !errors.Is(err, errGone) {
			b, err = s.unpack(p, s.reread(ctx, p), true)
		}
		if err == nil && keep && s.deps.Cache != nil {
			s.deps.Cache.Add(p.cacheRef(), p.Kind, b.Data)
		}
		if !yield(b, err) {
			return false
		}
	}
	return true
}

// treatment records the read of a blob, and decides whether to verify and to cache it. Only verified blobs are cached.
func (s *Store) treatment(how transfer.Request, p place, r result) (verify, keep bool) {
	switch {
	case r.verified || r.err != nil:
		return false, false
	case how.AsBase && p.Kind == storage.Chunk:
		return false, false
	case how.Class == storage.Scrub: // maintenance reads every blob once, which must not displace what clients read
		return true, false
	case p.Kind == storage.Node || s.misses.note(p.Location):
		return true, true
	}
	return !how.ReaderVerifies, false
}

// unpack returns one blob of a run.
func (s *Store) unpack(p place, r result, verify bool) (storage.Blob, error) {
	if r.err != nil {
		return storage.Blob{Ref: p.ref}, r.err
	}
	b := storage.Blob{Ref: p.ref, Kind: p.Kind, Form: p.Form, Data: r.data[int64(p.Off)-r.run.off:][:p.Len:p.Len]}
	if verify {
		var scratch []byte
		if b.Form != storage.Raw {
			buf := bufpool.Get(min(int(p.ref.Len), storage.MaxRaw))
			defer bufpool.Put(buf)
			scratch = (*buf)[:0]
		}
		if _, err := s.deps.Hasher.Verify(b, scratch); err != nil {
			return storage.Blob{Ref: p.ref}, fmt.Errorf("pack %s at %d: %w", p.Key, p.Off, err)
		}
	}
	if b.Kind == storage.Node {
		s.nodes.add(b)
	}
	return b, nil
}

// reread reads a blob that failed verification once more, alone and from the bucket: the damage may
// have happened in transit, or to a neighbour.
func (s *Store) reread(ctx context.Context, p place) result {
	s.readMu.Lock()
	s.chunks.dropPack(p.Key)
	s.tails.dropPack(p.Key)
	s.readMu.Unlock()
	r := result{run: runOf(p), data: make([]byte, p.Len)}
	r.err = s.ranged(ctx, storage.Demand, p.Key, r.run.off, r.data)
	return r
}

// FetchRange implements transfer.Blobs; nodes are fetched level by level.
func (s *Store) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if root.IsZero() {
			return
		}
		how := transfer.Request{Class: how.Class, Spent: how.Spent} // everything is verified
		f := ranger{s: s, ctx: ctx, how: how, yield: yield, nodes: map[storage.Ref]manifest.Node{}}
		if !f.fetch([]storage.Ref{root}) {
			return
		}
		r := manifest.NewRange(root, f.nodes[root].Sum(), off, n)
		for len(r.Need()) > 0 {
			if !f.fetch(r.Need()) {
				return
			}
			if err := r.Step(f.source); err != nil {
				yield(storage.Blob{}, err)
				return
			}
		}
		f.chunks(r.Extents())
	}
}

// ranger holds the state of one FetchRange.
type ranger struct {
	s     *Store
	ctx   context.Context
	how   transfer.Request
	yield func(storage.Blob, error) bool
	nodes map[storage.Ref]manifest.Node
}

func (f *ranger) source(r storage.Ref) (manifest.Node, error) { return f.nodes[r], nil }

// fetch yields and remembers the manifest nodes that have not been yielded yet. It reports false to stop.
func (f *ranger) fetch(refs []storage.Ref) bool {
	var want []storage.Ref
	for _, r := range refs {
		if _, ok := f.nodes[r]; !ok {
			want = append(want, r)
		}
	}
	for part := range slices.Chunk(want, storage.MaxBatch) {
		for b, err := range f.s.Fetch(f.ctx, f.how, part) {
			if err == nil {
				err = f.keep(b)
			}
			if !f.yield(b, err) || err != nil {
				return false
			}
		}
	}
	return true
}

func (f *ranger) keep(b storage.Blob) error {
	if b.Kind != storage.Node {
		return fmt.Errorf("blob %s is not a manifest node: %w", b.Ref, storage.ErrInvalid)
	}
	raw, err := f.s.deps.Hasher.Verify(b, nil)
	if err != nil {
		return err
	}
	f.nodes[b.Ref], err = manifest.Decode(slices.Clone(raw))
	return err
}

// chunks yields those of extents, each once.
func (f *ranger) chunks(extents []manifest.Extent) {
	seen := map[storage.Ref]bool{}
	var refs []storage.Ref
	for _, e := range extents {
		if !e.Ref.IsZero() && !seen[e.Ref] {
			seen[e.Ref] = true
			refs = append(refs, e.Ref)
		}
	}
	for part := range slices.Chunk(refs, storage.MaxBatch) {
		for b, err := range f.s.Fetch(f.ctx, f.how, part) {
			if !f.yield(b, err) || err != nil && b.Ref.IsZero() {
				return
			}
		}
	}
}
