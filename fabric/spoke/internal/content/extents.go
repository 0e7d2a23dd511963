package content

import (
	"iter"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Extents is cache.Store.Extents for n bytes at off of a version. It reports false unless they all lie in cached
// chunks. file is as in Reader.
func (s *Store) Extents(v *Version, off, n int64, file uint64, use func(fd uintptr, off, n int64) bool) bool {
	c := &v.Base
	hasChunks := c.Inline == nil && !c.Root.IsZero()
	isPublished := len(v.Over) == 0 && off+n <= c.Size
	if !hasChunks || !isPublished {
		return false
	}
	var few [24]cache.Span
	spans, r, hole := few[:0], Reader{File: file}, false
	err := manifest.Walk(s.localNode, c.Root, c.Size, off, n, func(e manifest.Extent) bool {
		spans, hole = append(spans, cache.Span{Ref: e.Ref, Off: int64(e.At), Len: int64(e.Len), Place: r.placeOf(e)}), e.Ref.IsZero()
		return !hole
	})
	if err != nil || hole {
		return false
	}
	return s.cache.Extents(spans, use)
}

// WholeChunks yields the chunks of which a content has all bytes, with their offsets. It fetches nothing, and so ends at
// a manifest node that is not cached.
func (s *Store) WholeChunks(c namespace.Content) iter.Seq2[storage.Ref, int64] {
	return func(yield func(storage.Ref, int64) bool) {
		if c.Inline != nil || c.Root.IsZero() {
			return
		}
		manifest.Walk(s.localNode, c.Root, c.Size, 0, c.Size, func(e manifest.Extent) bool {
			return e.Ref.IsZero() || e.Len != int64(e.Ref.Len) || yield(e.Ref, e.Off)
		})
	}
}
