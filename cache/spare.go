package cache

import (
	"context"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// FillSpare fetches blobs that a peer has written and that may be read later. They take only room that is free, or that
// holds blobs that were released, written at the site or never read. What does not fit or is not delivered is left out.
func (s *Store) FillSpare(ctx context.Context, from Peer, refs []storage.Ref) (fetchedBytes int64, err error) {
	if len(refs) == 0 {
		return 0, nil
	}
	fits := s.pool.makeSpareRoom(refs[0])
	if !fits {
		return 0, nil
	}
	return s.fill(ctx, batch{class: storage.Prefetch, from: from, spare: true}, refs, nil, func(storage.Ref) {})
}

// isSpare reports whether only FillSpare wants a blob.
func (s *Store) isSpare(f *flight) bool {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	return f.spare
}

// putSpare stores such a blob if it fits.
func (s *Store) putSpare(ref storage.Ref, kind storage.Kind, raw []byte) {
	s.fromPeers.Add(int64(len(raw)))
	fits := s.pool.makeSpareRoom(ref)
	if fits {
		s.AddAll([]storage.Blob{rawBlob(ref, kind, raw)})
	}
}

// makeSpareRoom releases written blobs if nothing else can give way to a new one. It reports whether that blob then fits without
// evicting one that a reader may want again.
func (p *Pool) makeSpareRoom(ref storage.Ref) (fits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	hasFreeRoom := p.bytes+roomFor(recordLen(ref.Len)) <= p.limit && !p.isIndexFullLocked()
	if hasFreeRoom {
		return true
	}
	sh := p.fullestShareLocked()
	switch {
	case sh == nil:
		return false
	case sh.policy.HasSpare(sh):
		return true
	}
	return p.releaseWrittenLocked(sh)
}

// fullestShareLocked returns the share that the next eviction would take from, or nil.
func (p *Pool) fullestShareLocked() *share {
	if len(p.shares) == 1 {
		return p.shares[0]
	}
	if i, ok := evict.Fullest(p.claimsLocked()); ok {
		return p.shares[i]
	}
	return nil
}

func (p *Pool) markWrittenLocked(id evict.ID) {
	seg, _ := p.index.locate(id)
	seg.written = true
	p.index.Set(id, seg.share().policy.MarkWritten(p.index.Blob(id)))
}

// releaseWrittenLocked lets the oldest segment's worth of a share's written blobs leave before older ones that were read.
// It reports whether there were any.
func (p *Pool) releaseWrittenLocked(sh *share) (released bool) {
	for _, seg := range p.index.segments {
		if !seg.written || seg.queued[evict.Probation] == 0 || seg.share() != sh {
			continue
		}
		seg.written = false
		for i := range seg.slots {
			state := seg.slots[i].state()
			// After a restart, only the blobs that readers wanted are known not to be checkpoints.
			mayBeWritten := state.Written() || seg.inherited && !state.Wanted()
			if state.Queue() == evict.Probation && mayBeWritten {
				p.index.Set(seg.id(i), sh.policy.Release(p.index.Blob(seg.id(i))))
				released = true
			}
		}
		if released {
			return true
		}
	}
	return false
}
