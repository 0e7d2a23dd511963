package cache

import (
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
// write to the disk need not leave another copy in the page cache. Nobody waits for that write.

// maxUncachedWrites limits the writes past the page cache at a time.
const maxUncachedWrites = 8

// writeInBackground moves the held chunks of read-ahead to memory, and starts to write them. It leaves them to the page cache
// if a slow disk has let memory fill up, or if peers or splice will read them from the disk.
func (l *landing) writeInBackground() {
	s, p := l.req.store, l.req.store.pool
	isStream := l.req.class == storage.ReadAhead && l.bytes >= largePiece
	if !isStream || s.cfg.Splice || s.HasPeers() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.memory.bytes()+int64(l.bytes) > p.memory.limit/2 {
		return
	}
	var chunks []*memoryBlob
	for i := range l.held {
		m := l.moveToMemoryLocked(&l.held[i])
		if m != nil {
			m.readers++
			chunks = append(chunks, m)
		}
	}
	if len(chunks) == 0 {
		return
	}
	s.done.Go(func() {
		p.uncachedWrites <- struct{}{}
		defer func() { <-p.uncachedWrites }()
		s.writeFromMemory(chunks, putOptions{uncached: true})
	})
}

// moveToMemoryLocked returns nil if the landing must store the blob itself.
func (l *landing) moveToMemoryLocked(a *arrival) *memoryBlob {
	s, f := l.req.store, a.flight
	unstoredChunk := a.unstored && a.kind == storage.Chunk
	overtaken := f.req != l.req || a.lent != f.delivered // another request has the flight, or has delivered it
	if !unstoredChunk || overtaken || !s.mayWaitInMemoryLocked(f) {
		return nil
	}
	buf := a.buf
	if a.lent {
		buf = f.buf
	}
	m := &memoryBlob{flight: f, store: s, kind: a.kind, cost: int64(cap(*buf)) + memoryOverhead, ahead: true, required: true}
	if !s.pool.memory.add(m) {
		return nil
	}
	if !a.lent { // the buffer must last until the flight ends, however soon it leaves memory
		a.lent = true
		f.readers++
		l.deliverLocked(a)
	}
	a.unstored = false
	return m
}
