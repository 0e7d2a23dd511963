package ahead

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
)

// A record needs all chunks that it touches, and its neighbours need some of them too. So the holds of the chunks at its
// ends are counted, and a chunk is let go with the last of them.

// endChunks is how many chunks at each end of a range may belong to other ranges too.
const endChunks = 2

// chunksOf appends to dst the chunks that a hold of r covers, given r as a range of its content. before is a further
// chunk that reading it needs.
func (s *Source) chunksOf(r engine.Range, part content.Range, dst []storage.Ref) (refs []storage.Ref, before storage.Ref) {
	if r.Shared {
		refs, _ = s.content.LocalRefs(part.Content, part.Off, part.Len, dst)
	} else {
		refs, before, _ = s.content.OwnedRefs(part, dst)
	}
	return refs, before
}

// holdCounts counts the holds of each chunk of one file.
type holdCounts map[storage.Ref]int32

// add changes the counts of the chunks at the ends of a range.
func (c holdCounts) add(refs []storage.Ref, change int32) {
	for i, ref := range refs {
		if i >= endChunks && i < len(refs)-endChunks {
			continue
		}
		if c[ref] += change; c[ref] <= 0 {
			delete(c, ref)
		}
	}
}

// share counts a hold of a record's chunks.
func (s *Source) share(ino fabric.Ino, refs []storage.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, ok := s.held[ino]
	if !ok {
		return
	}
	if h.shared == nil {
		h.shared = holdCounts{}
		s.held[ino] = h
	}
	h.shared.add(refs, 1)
}

// unshare ends a hold of a range, and returns those of its chunks that no record needs.
func (s *Source) unshare(h heldFile, r engine.Range, refs []storage.Ref) []storage.Ref {
	if h.shared == nil || h.ranges <= 0 {
		return refs
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Shared {
		h.shared.add(refs, -1)
	}
	return slices.DeleteFunc(refs, func(ref storage.Ref) bool { return h.shared[ref] > 0 })
}
