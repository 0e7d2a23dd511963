package cache

import (
	"time"

	"github.com/spokefs/spokefs/storage"
)

// This file decides which fetched chunks go to memory instead of a disk.

// admitToMemory ends a flight with its chunk in memory, and reports whether it did. That is worth it for a chunk that will be read
// only once, and for any chunk while the disks are too slow to wait for.
func (l *landing) admitToMemory(a *arrival, b storage.Blob) bool {
	s, f, p := l.req.store, a.flight, l.req.store.pool
	if b.Kind != storage.Chunk {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.delivered || !s.mayWaitInMemoryLocked(f) {
		return false
	}
	skipsDisk := f.once
	if !skipsDisk && s.HasPeers() {
		seen := s.noteArrivalLocked(s.space.key(&f.ref), l.req.peer != nil)
		skipsDisk = seen.diskCopyIsWasted()
	}
	if !skipsDisk && !p.lag.slow() {
		return false
	}

	m := &memoryBlob{
		flight: f, store: s, kind: b.Kind, cost: int64(cap(*a.buf)) + memoryOverhead, ahead: isAhead(l.req.class), fresh: !f.released,
	}
	if !p.memory.add(m) {
		return false
	}
	s.countFetched(b, l.req.class, l.fromPeer())
	l.deliverLocked(a)
	s.finishLocked(f, a.raw, nil)
	if !skipsDisk {
		s.spillLocked(m)
	}
	return true
}

func (s *Store) mayWaitInMemoryLocked(f *flight) bool {
	// A pin and a peer's request to keep the blob both promise a copy on the disk.
	needsDisk := f.handedOver || s.space.pins[s.space.key(&f.ref)] > 0
	return cacheable(f.ref) && !needsDisk && s.inMemory[f.ref] == nil
}

// siteArrival is what a node of a site knows about a chunk that has just arrived.
type siteArrival struct {
	firstLoan bool // it comes from a peer, and has not done so lately
	cacheFull bool
	inCycle   bool // jobs read this node's share in a cycle that is larger than the cache
}

// diskCopyIsWasted reports whether the chunk would probably be evicted before its next read. The owner of a borrowed chunk
// keeps it, and in a cycle a new chunk would displace one that is needed sooner.
func (a siteArrival) diskCopyIsWasted() bool { return a.firstLoan || a.cacheFull && a.inCycle }

// noteArrivalLocked records a chunk that came from a peer or, as part of this node's share, from the hub.
func (s *Store) noteArrivalLocked(key uint64, fromPeer bool) siteArrival {
	p := s.pool
	a := siteArrival{cacheFull: p.bytes > p.limit-p.limit/64}
	if fromPeer {
		a.firstLoan = !p.borrowed.has(key)
		p.borrowed.add(key, p.limit)
	} else {
		limit, _ := p.limitsLocked(s.space.share)
		unpinned := max(limit-s.space.share.policy.Totals().Pinned, 0)
		s.cycle.miss(key, unpinned, p.index.has)
	}
	a.inCycle = s.cycle.found()
	return a
}

// recentKeys remembers about as many chunks as fit on the disks, in at most 8 MiB. A newer key may overwrite an older one.
type recentKeys struct{ tags []uint16 }

func (r *recentKeys) has(key uint64) bool {
	if r.tags == nil {
		return false
	}
	at, tag := r.placeOf(key)
	return r.tags[at] == tag
}

// add remembers a key. The first call fixes the size, for disks of capacity bytes.
func (r *recentKeys) add(key uint64, capacity int64) {
	if r.tags == nil {
		r.tags = make([]uint16, min(max(capacity>>16, 64), 1<<22))
	}
	at, tag := r.placeOf(key)
	r.tags[at] = tag
}

// placeOf returns a tag that is never 0, which marks a free place.
func (r *recentKeys) placeOf(key uint64) (at uint64, tag uint16) {
	return key >> lenBits % uint64(len(r.tags)), uint16(key>>48) | 1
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
	cpuIsToBlame := excess > 0 && s.deps.CPUFull != nil && s.deps.CPUFull()
	if cpuIsToBlame {
		excess = -excess
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.pool.lag = min(max(s.pool.lag+excess, 0), maxLag)
}
