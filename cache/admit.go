package cache

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/internal/traffic/transfer"
	"github.com/spokefs/spokefs/storage"
)

// This file decides which fetched chunks go to memory instead of a disk.

// ReadOnce tells a fill which of the chunks that it fetches will be released after one read. Those wait in memory while that
// has room.
func ReadOnce(ctx context.Context, chunks map[storage.Ref]bool) context.Context {
	r := transfer.Of(ctx)
	r.ReadOnce = chunks
	return transfer.With(ctx, r)
}

// admitToMemory ends a flight with its chunk in memory, and reports whether it did.
func (l *landing) admitToMemory(a *arrival, b storage.Blob) bool {
	s, f := l.req.store, a.flight
	p, key := s.pool, s.space.key(&f.ref)
	if b.Kind != storage.Chunk {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.delivered || !s.mayWaitInMemoryLocked(f) {
		return false
	}
	once := f.once || s.readOnceLocked(key, l.req.peer != nil)
	if !once && !p.lag.slow() {
		return false
	}
	m := &memoryBlob{flight: f, store: s, kind: b.Kind, cost: int64(cap(*a.buf)) + memoryOverhead, ahead: isAhead(l.req.class)}
	m.fresh = !f.released
	if !p.memory.add(m) {
		return false
	}
	s.countFetched(b, l.req.class, l.fromPeer())
	l.deliverLocked(a)
	s.finishLocked(f, a.raw, nil)
	if !once {
		s.spillLocked(m)
	}
	return true
}

func (s *Store) mayWaitInMemoryLocked(f *flight) bool {
	return cacheable(f.ref) && !f.handedOver && s.space.pins[s.space.key(&f.ref)] == 0 && s.inMemory[f.ref] == nil
}

// readOnceLocked takes a chunk that has arrived, and reports whether a copy on the disk would probably be in vain.
func (s *Store) readOnceLocked(key uint64, borrowed bool) bool {
	p := s.pool
	if !s.HasPeers() {
		return false
	}
	limit, _ := p.limitsLocked(s.space.share)
	full := p.bytes > p.limit-p.limit/64
	if borrowed {
		return !p.borrowed.add(key, p.limit) || full && s.cycle.found()
	}
	s.cycle.miss(key, max(limit-s.space.share.policy.Totals().Pinned, 0), func(key uint64) bool {
		_, ok := p.index.Find(key)
		return ok
	})
	return full && s.cycle.found()
}

// recentKeys remembers about as many chunks as fit on the disks, in at most 8 MiB. A newer key may overwrite an older one.
type recentKeys struct{ tags []uint16 }

// add reports whether it knew the key already.
func (r *recentKeys) add(key uint64, capacity int64) bool {
	if r.tags == nil {
		r.tags = make([]uint16, min(max(capacity>>16, 64), 1<<22))
	}
	at, tag := &r.tags[key>>lenBits%uint64(len(r.tags))], uint16(key>>48)|1
	known := *at == tag
	*at = tag
	return known
}

// diskLag is by how much the recent writes of fetched blobs took longer than a usable disk needs.
type diskLag time.Duration

const (
	// A usable disk takes writeSetup for each write, and writePerByte (250 MB/s) on top.
	writeSetup   = 2 * time.Millisecond
	writePerByte = 4 * time.Nanosecond
	// slowLag is the lag from which fetches stop waiting for the disks. maxLag is close to it, so that this ends soon.
	slowLag = diskLag(time.Second)
	maxLag  = slowLag + slowLag/8
)

func (l diskLag) slow() bool { return l > slowLag }

// noteWriteTime takes the time that storing some bytes took. While the CPU is full, that cannot be blamed on the disks.
func (s *Store) noteWriteTime(took time.Duration, bytes int) {
	excess := diskLag(took - writeSetup - time.Duration(bytes)*writePerByte)
	if excess > 0 && s.deps.CPUFull != nil && s.deps.CPUFull() {
		excess = -excess
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.pool.lag = min(max(s.pool.lag+excess, 0), maxLag)
}
