package cache

import (
	"time"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// spillLocked queues a blob in memory for the disk. Unless it is awaited, it may be dropped before its turn.
func (s *Store) spillLocked(m *memoryBlob) {
	if m.spill == nil {
		m.spill = s.spills.PushBack(m)
	}
	s.pool.memory.touch(m)
	if !s.spilling && !s.closed {
		s.spilling = true
		s.done.Go(func() {
			for next := s.nextSpills(); len(next) > 0; next = s.nextSpills() {
				s.writeSpills(next)
			}
		})
	}
}

// requireOnDiskLocked makes sure that a blob, if it is in memory, leaves that only for the disk.
func (s *Store) requireOnDiskLocked(ref storage.Ref) {
	if m := s.inMemory[ref]; m != nil {
		m.required = true
		s.spillLocked(m)
	}
}

// nextSpills returns the blobs for one write, and counts the caller as their reader. If there are none, the caller must end.
func (s *Store) nextSpills() (next []*memoryBlob) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	for e, bytes := s.spills.Front(), 0; e != nil && bytes < maxHeld && !s.closed; e = e.Next() {
		m := e.Value.(*memoryBlob)
		m.readers++
		next, bytes = append(next, m), bytes+len(m.raw)
	}
	s.spilling = len(next) > 0
	return next
}

// writeSpills moves blobs to the disk, with their scores and what has been read of them.
func (s *Store) writeSpills(spills []*memoryBlob) {
	p, bytes := s.pool, 0
	blobs, byRef := make([]storage.Blob, len(spills)), make(map[storage.Ref]*memoryBlob, len(spills))
	for i, m := range spills {
		blobs[i], byRef[m.ref] = rawBlob(m.ref, m.kind, m.raw), m
		bytes += len(m.raw)
	}
	began := time.Now()
	failed := p.put(s.space, blobs, putOptions{ahead: true}, func(ref storage.Ref, id evict.ID) {
		m := byRef[ref]
		if m.read > 0 {
			p.index.Set(id, s.space.share.policy.Read(p.index.Blob(id), int64(m.read)))
		}
		s.retainLikeLocked(m.flight, id)
		p.memory.drop(m)
	})
	s.unwritten.Add(int64(failed))
	s.noteWriteTime(time.Since(began), bytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range spills {
		p.memory.drop(m)
		m.leaveLocked()
	}
}
