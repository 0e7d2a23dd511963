package cache

import (
	"context"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// FillSpare fetches blobs that a peer has written and that may be read later. They take only room that is free, or that
// holds blobs that were released, written at the site or never read. What does not fit or is not delivered is left out.
func (s *Store) FillSpare(ctx context.Context, from Peer, refs []storage.Ref) (fetchedBytes int64, err error) {
	if len(refs) == 0 || !s.pool.hasSpare(refs[0]) {
		return 0, nil
	}
	return s.fillBatch(ctx, batch{class: storage.Prefetch, from: from, spare: true}, refs, nil, func(storage.Ref) {})
}

// putIfSpare stores a blob that only FillSpare wants, and reports whether it is one.
func (s *Store) putIfSpare(f *flight, kind storage.Kind, raw []byte) bool {
	s.pool.mu.Lock()
	spare := f.spare
	s.pool.mu.Unlock()
	if !spare {
		return false
	}
	if s.fromPeers.Add(int64(len(raw))); s.pool.hasSpare(f.ref) {
		s.AddAll([]storage.Blob{rawBlob(f.ref, kind, raw)})
	}
	return true
}

// hasSpare reports whether a blob fits without evicting one that a reader may want again.
func (p *Pool) hasSpare(ref storage.Ref) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes+roomFor(recordLen(ref.Len)) <= p.limit && p.index.live < maxBlobs {
		return true
	}
	fullest, ok := 0, len(p.shares) == 1
	if !ok {
		fullest, ok = evict.Fullest(p.claimsLocked())
	}
	return ok && (p.shares[fullest].policy.HasSpare(p.shares[fullest]) || p.releaseWrittenLocked(p.shares[fullest]))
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
			if state.Queue() == evict.Probation && (state.Written() || seg.inherited && !state.Wanted()) {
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
