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
				began := time.Now()
				bytes := s.writeFromMemory(next, putOptions{})
				s.noteWriteTime(time.Since(began), bytes)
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

// awaitRecord returns once a blob that readers have had from memory is on the disk, if it is on its way there.
func (s *Store) awaitRecord(ref storage.Ref) {
	p := s.pool
	p.mu.Lock()
	f := s.flights[ref]
	lent := f != nil && f.delivered
	p.mu.Unlock()
	if lent {
		select {
		case <-f.done:
		case <-s.ctx.Done():
		}
	}

	p.mu.Lock()
	m := s.inMemory[ref]
	due := m != nil && !m.written && (m.required || m.spill != nil)
	if due {
		m.readers++
	}
	p.mu.Unlock()
	if due {
		s.writeFromMemory([]*memoryBlob{m}, putOptions{}) // the write that was queued then finds it cached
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

// writeFromMemory stores blobs with their scores and what has been read of them, and ends the caller's reading of them. They
// leave memory, unless the write skips the page cache. It returns their size.
func (s *Store) writeFromMemory(list []*memoryBlob, opt putOptions) (bytes int) {
	p := s.pool
	blobs, byRef := make([]storage.Blob, len(list)), make(map[storage.Ref]*memoryBlob, len(list))
	for i, m := range list {
		blobs[i], byRef[m.ref] = rawBlob(m.ref, m.kind, m.raw), m
		bytes += len(m.raw)
	}
	opt.ahead, opt.stable = true, true
	failed := p.put(s.space, blobs, opt, func(ref storage.Ref, id evict.ID) {
		m := byRef[ref]
		if m.read > 0 {
			p.index.Set(id, s.space.share.policy.Read(p.index.Blob(id), int64(m.read)))
		}
		s.retainLikeLocked(m.flight, id)
		if opt.uncached && m.place != nil {
			m.written, m.ahead = true, false
			p.memory.touch(m)
		} else {
			p.memory.drop(m)
		}
	})
	s.unwritten.Add(int64(failed))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range list {
		if failed > 0 {
			m.buf = nil // a stalled write may still read it
		}
		if !opt.uncached || !m.written {
			p.memory.drop(m)
		}
		m.leaveLocked()
	}
	return bytes
}
