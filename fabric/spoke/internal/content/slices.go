package content

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// sliceWait is how long a reader waits for a slice that is on its way. That fetch has a lower priority than the reader's own.
const sliceWait = time.Second

// SliceMemory returns the most bytes that slices take.
func (s *Store) SliceMemory() int64 { return max(s.cache.Stats().MemoryLimit/2, 32<<20) }

// DropSlices frees the memory of all slices.
func (s *Store) DropSlices() { s.slices.clear() }

// WantSlices adds the blocks of a range to wanted, unless their chunks are cached. It returns about the bytes that are new.
func (s *Store) WantSlices(wanted slicing.Wanted, r Range) (bytes int64) {
	if r.Content.Root.IsZero() {
		return 0
	}
	// If the manifest has been evicted again, the reader fetches the range.
	manifest.Walk(s.localNode, r.Content.Root, r.Content.Size, r.Off, r.Len, func(e manifest.Extent) bool {
		if e.Ref.IsZero() || s.cache.Has(e.Ref) {
			return true
		}
		for span := range slicing.Spans(e.Ref, int(e.At), int(e.Len)) {
			blocks := span.Mask()
			wanted[span.Ref] |= blocks
			if s.slices.find(span.Ref, blocks) == nil {
				bytes += int64(blocks.Blocks() * slicing.BlockSize(span.Ref))
			}
		}
		return true
	})
	return bytes
}

// FillSlices fetches slices into memory.
func (s *Store) FillSlices(ctx context.Context, class storage.Class, wanted slicing.Wanted) error {
	limit, key := s.SliceMemory(), s.hasher.SliceKey()
	asked, open := slicing.Wanted{}, map[storage.Ref]*slice{}
	for ref, blocks := range wanted {
		if added := s.slices.add(ref, blocks, limit); added != nil {
			asked[ref] = added.mask
			open[ref] = added
		}
	}
	defer func() {
		for _, failed := range open {
			close(failed.arrived)
		}
	}()
	for b, err := range s.cache.FetchSlices(ctx, class, asked) {
		if err != nil && b.Ref.IsZero() {
			return err
		}
		awaited := open[b.Ref]
		if err != nil || awaited == nil || b.Form != slicing.Form { // the reader's own fetch repairs or reports a bad chunk
			continue
		}
		awaited.blocks, err = key.Verify(b, awaited.mask)
		if err != nil {
			return err
		}
		close(awaited.arrived)
		delete(open, b.Ref)
	}
	return nil
}

// readSlices fills the parts that slices have, and returns the others.
func (s *Store) readSlices(ctx context.Context, parts []cache.Part, r *Reader) []cache.Part {
	if !s.slices.inUse.Load() {
		return parts
	}
	return slices.DeleteFunc(parts, func(p cache.Part) bool {
		if p.Off+int64(len(p.Dst)) > int64(p.Ref.Len) { // the cache reports the damaged manifest
			return false
		}
		waited, rest := false, p.Dst
		for span := range slicing.Spans(p.Ref, int(p.Off), len(p.Dst)) {
			found := s.slices.find(span.Ref, span.Mask())
			if found == nil {
				return false
			}
			waited = waited || slices.ContainsFunc(found, (*slice).pending)
			for _, from := range found {
				hasBlocks := from.await(ctx, r)
				if !hasBlocks {
					return false
				}
				from.copyTo(rest, span)
			}
			rest = rest[span.Len:]
		}
		s.cache.CountSliceRead(len(p.Dst), waited)
		return true
	})
}

// await reports whether the slice has its blocks.
func (s *slice) await(ctx context.Context, r *Reader) bool {
	if s.pending() {
		missed(r, 0)
		select {
		case <-s.arrived:
		case <-time.After(sliceWait):
		case <-ctx.Done():
		}
	}
	return !s.pending() && s.blocks != nil
}

// copyTo fills the start of p with those bytes of a span that the slice has.
func (s *slice) copyTo(p []byte, span slicing.Span) {
	size := slicing.BlockSize(span.Ref)
	for off, dst := span.Off, p[:span.Len]; len(dst) > 0; {
		n := min(len(dst), size-off%size)
		if block := slicing.MaskOf(span.Ref, off, 1); s.mask&block != 0 {
			before := s.mask & (block - 1)
			copy(dst[:n], s.blocks[before.Blocks()*size+off%size:])
		}
		off += n
		dst = dst[n:]
	}
}
