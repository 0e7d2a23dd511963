package cache

import (
	"iter"
	"slices"

	"github.com/spokefs/spokefs/storage"
)

// Small yields the cached blobs of up to limit bytes in their Raw form, which is valid until the next one. That does not
// count as use. It may miss blobs that are added or moved meanwhile.
func (s *Store) Small(limit uint32) iter.Seq[storage.Blob] {
	return func(yield func(storage.Blob) bool) {
		p, buf := s.pool, make([]byte, limit)
		p.mu.Lock()
		segments := slices.Clone(p.index.segments)
		p.mu.Unlock()
		for _, seg := range segments {
			if seg.shelf.space != s.space {
				continue
			}
			p.mu.Lock()
			slots := slices.Clone(seg.slots)
			p.mu.Unlock()
			for _, at := range slots {
				if !at.live() || at.size() > limit {
					continue
				}
				data := buf[:at.size()]
				if r, err := p.readRecord(seg, at.off(), at.size(), data, 0); err == nil &&
					!yield(storage.Blob{Ref: r.ref, Kind: r.kind, Form: storage.Raw, Data: data}) {
					return
				}
			}
		}
	}
}
