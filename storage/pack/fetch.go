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

	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/storage"
)

// Missing implements storage.Blobs; what is there is not pinned here (A41): the hub logs that.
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

// run is what one GET reads: blobs of one pack, near each other.
type run []place

// Fetch implements storage.Blobs.
func (s *Store) Fetch(ctx context.Context, c storage.Class, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if err := ctx.Err(); err != nil {
			yield(storage.Blob{}, err)
			return
		}
		if len(refs) > storage.MaxBatch {
			yield(storage.Blob{}, fmt.Errorf("%d refs: %w", len(refs), storage.ErrInvalid))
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
		s.get(ctx, c, s.runs(places), yield)
	}
}

// runs sorts places into GETs.
func (s *Store) runs(places []place) []run {
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Off, b.Off))
	})
	var out []run
	for _, p := range places {
		if n := len(out); n > 0 {
			first, last := out[n-1][0], out[n-1][len(out[n-1])-1]
			if p.Key == first.Key && int64(p.Off) <= int64(last.Off)+int64(last.Len)+int64(s.cfg.Gap) &&
				int64(p.Off)+int64(p.Len)-int64(first.Off) <= int64(s.cfg.MaxGet) {
				out[n-1] = append(out[n-1], p)
				continue
			}
		}
		out = append(out, run{p})
	}
	return out
}

// result is a run's bytes, from its first blob on.
type result struct {
	run  run
	data []byte
	err  error
}

// get reads runs, a few at a time, and yields their blobs.
func (s *Store) get(ctx context.Context, c storage.Class, runs []run, yield func(storage.Blob, error) bool) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	results := make(chan result)
	var next atomic.Int64
	for range min(s.cfg.Readers, len(runs)) {
		wg.Go(func() {
			for i := next.Add(1) - 1; int(i) < len(runs); i = next.Add(1) - 1 {
				r := result{run: runs[i]}
				r.data, r.err = s.read(ctx, c, r.run)
				select {
				case results <- r:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	var scratch []byte
	for range runs {
		select {
		case r := <-results:
			for _, p := range r.run {
				var b storage.Blob
				var err error
				b, scratch, err = s.unpack(p, r, scratch)
				if errors.Is(err, storage.ErrCorrupt) && !errors.Is(err, errGone) {
					b, scratch, err = s.unpack(p, s.reread(ctx, p), scratch)
				}
				if !yield(b, err) {
					return
				}
			}
		case <-ctx.Done():
			yield(storage.Blob{}, ctx.Err())
			return
		}
	}
}

// unpack verifies one blob of a run (A47).
func (s *Store) unpack(p place, r result, scratch []byte) (storage.Blob, []byte, error) {
	if r.err != nil {
		return storage.Blob{Ref: p.ref}, scratch, r.err
	}
	from := p.Off - r.run[0].Off
	b := storage.Blob{Ref: p.ref, Kind: p.Kind, Form: p.Form, Data: r.data[from : from+p.Len]}
	raw, err := s.deps.Hasher.Verify(b, scratch)
	if err != nil {
		return storage.Blob{Ref: p.ref}, scratch, fmt.Errorf("pack %s at %d: %w", p.Key, p.Off, err)
	}
	if b.Form != storage.Raw {
		scratch = raw
	}
	if b.Kind == storage.Node {
		s.nodes.add(b)
	}
	return b, scratch, nil
}

// reread reads a blob that did not verify once more, alone and past the caches: the damage may have
// been on the way, or in a neighbour.
func (s *Store) reread(ctx context.Context, p place) result {
	s.cache.drop(p.Key)
	s.tails.drop(p.Key)
	r := result{run: run{p}}
	r.data, r.err = s.ranged(ctx, p.Key, int64(p.Off), int64(p.Off)+int64(p.Len))
	return r
}

// FetchRange implements storage.Blobs; nodes are fetched level by level.
func (s *Store) FetchRange(ctx context.Context, c storage.Class, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if root.IsZero() {
			return
		}
		f := ranger{s: s, ctx: ctx, class: c, yield: yield, nodes: map[storage.Ref]manifest.Node{}}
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

// ranger is one FetchRange.
type ranger struct {
	s     *Store
	ctx   context.Context
	class storage.Class
	yield func(storage.Blob, error) bool
	nodes map[storage.Ref]manifest.Node
}

func (f *ranger) source(r storage.Ref) (manifest.Node, error) { return f.nodes[r], nil }

// fetch yields nodes that did not come yet and keeps them; false ends it all.
func (f *ranger) fetch(refs []storage.Ref) bool {
	var want []storage.Ref
	for _, r := range refs {
		if _, ok := f.nodes[r]; !ok {
			want = append(want, r)
		}
	}
	for part := range slices.Chunk(want, storage.MaxBatch) {
		for b, err := range f.s.Fetch(f.ctx, f.class, part) {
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
		return fmt.Errorf("blob %s is no node: %w", b.Ref, storage.ErrInvalid)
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
		for b, err := range f.s.Fetch(f.ctx, f.class, part) {
			if !f.yield(b, err) || err != nil && b.Ref.IsZero() {
				return
			}
		}
	}
}
