package cache

import (
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// The kernel keeps what a mount reads in the mount's page cache. Reading the segment past its own page cache then saves
// as much memory, and the time to allocate it. The price is the kernel's read-ahead.

const (
	// largePiece is the size from which a read of the disk is fast without read-ahead.
	largePiece = 256 << 10
	// minWholeFile is the size from which a file gains little from being read together with its neighbours.
	minWholeFile = 32 << 10
)

// needsNoReadAhead reports whether a read lies on the disk in large pieces, or takes whole chunks, as that of a whole
// file does.
func needsNoReadAhead(hits []hit) bool {
	var bytes, chunkBytes, pieces int64
	for i := range hits {
		bytes += hits[i].Len - hits[i].Off // what lies between a head and its span is read in vain
		chunkBytes += int64(hits[i].Ref.Len)
	}
	for rest := hits; len(rest) > 0; rest = rest[adjacent(rest):] {
		pieces++
	}
	return bytes >= pieces*largePiece || bytes == chunkBytes && bytes >= pieces*minWholeFile
}

// readUncached is readAround past the page cache, and reports whether it has filled the buffers.
func readUncached(f disk.File, at, gap int64, buffers [][]byte) bool {
	n := int(gap)
	for _, p := range buffers {
		n += len(p)
	}
	return disk.ReadUncached(f, at, n, func(data []byte) {
		data = data[copy(buffers[0], data)+int(gap):]
		for _, p := range buffers[1:] {
			data = data[copy(p, data):]
		}
	})
}

// A stream's reader comes for its chunks within moments. It takes them from the buffers in which they have arrived, so the
// write to the disk need not leave another copy in the page cache.

const (
	// maxUncachedWrites limits the writes past the page cache at a time. The page cache absorbs what the disks cannot take
	// at once, so that they do not hold up readers.
	maxUncachedWrites = 8
	// After a write that has taken slowUncachedWrite, the page cache takes all writes for uncachedPause.
	slowUncachedWrite = 250 * time.Millisecond
	uncachedPause     = 2 * time.Second
)

// uncachedWrites admits writes past the page cache. Pool.mu guards it.
type uncachedWrites struct {
	running int
	resume  time.Time
}

func (u *uncachedWrites) begin(now time.Time) bool {
	if u.running == maxUncachedWrites || now.Before(u.resume) {
		return false
	}
	u.running++
	return true
}

func (u *uncachedWrites) end(began, now time.Time) {
	if u.running--; now.Sub(began) >= slowUncachedWrite {
		u.resume = now.Add(uncachedPause)
	}
}

// beginUncached reports whether the held chunks are to be written past the page cache, and endUncached must then follow. Peers
// and splice read the disk, so their chunks need the page cache.
func (l *landing) beginUncached(now time.Time) bool {
	s, p := l.req.store, l.req.store.pool
	if l.req.class != storage.ReadAhead || l.bytes < largePiece || s.cfg.Splice || s.HasPeers() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.memory.bytes()+int64(l.bytes) <= p.memory.limit/2 && p.uncached.begin(now)
}

// endUncached keeps the chunks in memory, until they are read or others need the room.
func (l *landing) endUncached(began, now time.Time) {
	s, p := l.req.store, l.req.store.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.uncached.end(began, now)
	for i := range l.held {
		a, f := &l.held[i], l.held[i].flight
		buf := a.buf
		if a.lent {
			buf = f.buf
		}
		if _, stored := s.findLocked(f.ref); !stored || buf == nil || a.lent != f.delivered || f.req != l.req || s.inMemory[f.ref] != nil {
			continue
		}
		if p.memory.add(&memoryBlob{flight: f, store: s, kind: a.kind, cost: int64(cap(*buf)) + memoryOverhead, written: true}) {
			l.deliverLocked(a)
		}
	}
}
