package cache

import (
	"slices"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// Presence says where a blob is.
type Presence uint8

// The places where a blob can be.
const (
	Absent Presence = iota
	InFlight
	Resident
)

// String returns the name of the presence.
func (p Presence) String() string { return [...]string{"absent", "in flight", "resident"}[p] }

// BlobState describes one blob.
type BlobState struct {
	Presence Presence
	Score    uint32
	Pinned   bool // also reported for a blob that is not resident
	Released bool
	Unread   bool // resident, fetched ahead, and not read since
}

// State describes a blob. It does no I/O and does not allocate.
func (s *Store) State(ref storage.Ref) BlobState {
	key := s.space.key(&ref)
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if id, ok := s.pool.index.Find(key); ok {
		st := s.pool.index.Blob(id).State
		return BlobState{Presence: Resident, Score: st.Score(), Pinned: st.Pinned(),
			Released: st.Queue() == evict.Released, Unread: st.Unread()}
	}
	st := BlobState{Pinned: s.space.pins[key] > 0}
	if m := s.inMemory[ref]; m != nil {
		st.Presence, st.Score, st.Released, st.Unread = Resident, m.score, m.released, m.unread()
	} else if f := s.flights[ref]; f != nil {
		st.Presence, st.Score, st.Released = InFlight, f.score, f.released
	}
	return st
}

// each calls fn with the lock held for every ref. It releases the lock between batches, so that a long
// list does not stall readers.
func (s *Store) each(refs []storage.Ref, fn func(ref storage.Ref, c *cleanup)) {
	for batch := range slices.Chunk(refs, 256) {
		var c cleanup
		s.pool.mu.Lock()
		for _, ref := range batch {
			fn(ref, &c)
		}
		s.pool.mu.Unlock()
		s.pool.clean(&c)
	}
}

// Keep sets the score of blobs that are cached or in flight. A blob with a score is evicted only when
// no unprotected blob is left, and lower scores go first; scores above evict.MaxScore count as that.
// Score 0 returns the blobs to the default policy.
func (s *Store) Keep(refs []storage.Ref, score uint32) {
	s.each(refs, func(ref storage.Ref, _ *cleanup) { s.keepLocked(ref, score) })
}

// retainUnwrittenLocked sets the score of a blob that is in flight or in memory.
func (s *Store) retainUnwrittenLocked(ref storage.Ref, score uint32, released bool) {
	if f := s.flights[ref]; f != nil {
		f.score, f.released = score, released
	}
	if m := s.inMemory[ref]; m != nil {
		m.score, m.released, m.fresh = score, released, false
		s.pool.memory.touch(m)
	}
}

func (s *Store) keepLocked(ref storage.Ref, score uint32) {
	s.retainUnwrittenLocked(ref, min(score, evict.MaxScore), false)
	if id, ok := s.findLocked(ref); ok {
		s.pool.index.Set(id, s.space.share.policy.Keep(s.pool.index.Blob(id), score))
	}
}

// Release clears the score of blobs that are cached or in flight and makes them the first to be
// evicted, oldest release first. They stay readable until their space is needed. A later Keep or read
// undoes the release, except a read that only continues a pass over the blob.
func (s *Store) Release(refs []storage.Ref) {
	s.each(refs, func(ref storage.Ref, _ *cleanup) {
		s.retainUnwrittenLocked(ref, 0, true)
		if id, ok := s.findLocked(ref); ok {
			s.pool.index.Set(id, s.space.share.policy.Release(s.pool.index.Blob(id)))
		}
	})
}

// Evict drops those of the blobs that are cached and not pinned, and returns the sum of their lengths.
// A blob in flight arrives released.
func (s *Store) Evict(refs []storage.Ref) (bytes int64) {
	s.each(refs, func(ref storage.Ref, c *cleanup) {
		s.retainUnwrittenLocked(ref, 0, true)
		if m := s.inMemory[ref]; m != nil && s.space.pins[s.space.key(&ref)] == 0 {
			s.pool.memory.drop(m)
			if !m.written {
				bytes += int64(ref.Len)
			}
		}
		// A crash during compaction can leave a blob in two segments.
		for id, ok := s.findLocked(ref); ok && !s.pool.index.Blob(id).State.Pinned(); id, ok = s.findLocked(ref) {
			if seg, _ := s.pool.index.locate(id); seg.inOpenCopy() {
				seg.copy.damaged = true // or else its readers would go on using these bytes
			}
			s.pool.dropLocked(id, c)
			s.space.evicted++
			bytes += int64(ref.Len)
		}
	})
	return bytes
}

// Pin keeps blobs from being evicted, including those that arrive later. It fetches nothing. Pins are
// counted, and last until the store is closed.
func (s *Store) Pin(refs []storage.Ref) {
	s.each(refs, func(ref storage.Ref, _ *cleanup) {
		s.space.pins[s.space.key(&ref)]++
		s.setPinnedLocked(ref, true)
		s.requireOnDiskLocked(ref)
	})
}

// Unpin undoes one Pin of each blob. It ignores blobs that are not pinned.
func (s *Store) Unpin(refs []storage.Ref) {
	s.each(refs, func(ref storage.Ref, _ *cleanup) {
		if key := s.space.key(&ref); s.space.pins[key] > 1 {
			s.space.pins[key]--
		} else {
			delete(s.space.pins, key)
			s.setPinnedLocked(ref, false)
		}
	})
}

func (s *Store) setPinnedLocked(ref storage.Ref, on bool) {
	if id, ok := s.findLocked(ref); ok {
		s.pool.index.Set(id, s.space.share.policy.Pin(s.pool.index.Blob(id), on))
	}
}

// unprotectAllLocked ends all scores and pins of the store's namespace.
func (s *Store) unprotectAllLocked() {
	p := s.pool
	clear(s.space.pins)
	for _, seg := range p.index.segments {
		if seg.shelf.space != s.space {
			continue
		}
		for i := range seg.slots {
			if st := seg.slots[i].state(); st.Pinned() || st.Score() > 0 {
				id := seg.id(i)
				p.index.Set(id, s.space.share.policy.Pin(p.index.Blob(id), false))
				p.index.Set(id, s.space.share.policy.Keep(p.index.Blob(id), 0))
			}
		}
	}
}
