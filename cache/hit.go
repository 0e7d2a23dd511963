package cache

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// This file is the short path for reads whose blobs are all cached. It takes the pool's lock once, and reads records
// that follow each other on disk together. It handles no errors: the caller then reads blob by blob.

// Span is Len bytes of a blob, from offset Off.
type Span struct {
	Ref      storage.Ref
	Off, Len int64
	Place    uint64 // as in Part
}

func (p *Part) span() Span { return Span{p.Ref, p.Off, int64(len(p.Dst)), p.Place} }

// hit is a span and the record that has it.
type hit struct {
	Span
	id      evict.ID // valid only while the lock is held
	seg     *segment
	at      int64
	trusted bool // see segment.trusts
}

// fewHits is how many hits a read has room for without allocating, and the most that one system call reads.
const fewHits = 24

// locateLocked finds the records of hits, and reports whether all are cached on disks without recent faults.
func (s *Store) locateLocked(hits []hit) bool {
	for i := range hits {
		h := &hits[i]
		id, ok := s.findLocked(h.Ref)
		if !ok {
			return false
		}
		seg, slot := s.pool.index.locate(id)
		if seg.shelf.space != s.space || seg.shelf.volume.faults[reading] > 0 || seg.shelf.volume.stalled() {
			return false
		}
		h.id, h.seg, h.at = id, seg, seg.slots[slot].off()
		h.trusted = seg.trusts(h.at, h.Ref.Len)
	}
	return true
}

// countHits adds a finished read to the statistics, and returns its size.
func (s *Store) countHits(hits []hit) (bytes int64) {
	for i := range hits {
		bytes += hits[i].Len
		s.sharing.read(&hits[i].Span)
	}
	s.hits.Add(int64(len(hits)))
	s.hitBytes.Add(bytes)
	return bytes
}

// readHits fills all parts, if all are cached and intact.
func (s *Store) readHits(ctx context.Context, parts []Part) bool {
	var few [fewHits]hit
	hits := few[:0]
	for i := range parts {
		hits = append(hits, hit{Span: parts[i].span()})
	}
	s.pool.mu.Lock()
	ok := s.locateLocked(hits)
	for i := 0; ok && i < len(hits) && len(s.inMemory) > 0; i++ {
		ok = s.inMemory[hits[i].Ref] == nil
	}
	for i := 0; ok && i < len(hits); i++ {
		s.useLocked(hits[i].id, int(hits[i].Len))
	}
	s.pool.mu.Unlock()
	began := time.Now()
	bypass := ok && needsNoReadAhead(hits) && caller.Caches(ctx)
	for i := 0; ok && i < len(hits); {
		end := i + adjacent(hits[i:])
		ok = s.pool.readAdjacent(hits[i:end], parts[i:end], bypass) == nil
		i = end
	}
	if ok {
		s.spent.Add(began, bottleneck.OfDisk(time.Since(began), s.countHits(hits)))
	}
	return ok
}

// adjacent returns how many of the first hits cover one range of a segment, with nothing but heads between them.
func adjacent(hits []hit) int {
	n, heads := 1, headLen(hits[0].Ref.Len)
	for ; n < min(len(hits), fewHits); n++ {
		a, b := &hits[n-1], &hits[n]
		heads += headLen(b.Ref.Len)
		recordsTouch := a.seg == b.seg && a.at+recordLen(a.Ref.Len) == b.at
		spansTouch := a.Off+a.Len == int64(a.Ref.Len) && b.Off == 0
		if !recordsTouch || !spansTouch || heads > maxHeads {
			break
		}
	}
	return n
}

// readAdjacent is readBlob for hits that are adjacent. With bypass, it tries to keep them out of the page cache.
func (p *Pool) readAdjacent(hits []hit, parts []Part, bypass bool) error {
	first, last := &hits[0], &hits[len(hits)-1]
	f, err := p.files.acquire(first.seg, &first.seg.data, disk.ReadWrite)
	if err != nil {
		return err
	}
	defer p.files.release(&first.seg.data)
	buf := bufferPool.Get().(*buffers)
	defer bufferPool.Put(buf)

	lead, tail := buf.lead(first.Off), buf.trail(last.Off+last.Len, last.Ref.Len)
	var room [2*fewHits + 2][]byte
	vector, heads := room[:0], buf.head[:]
	for i := range hits {
		n := headLen(hits[i].Ref.Len)
		vector, heads = append(vector, heads[:n]), heads[n:]
		if i == 0 {
			vector = append(vector, lead)
		}
		vector = append(vector, parts[i].Dst)
	}
	vector = append(vector, tail)
	gap, done := first.Off-int64(len(lead)), false
	if bypass {
		done = readUncached(f, first.at, gap, vector)
	}
	if !done {
		if err := readAround(f, first.at, gap, vector); err != nil {
			return err
		}
	}

	heads = buf.head[:]
	for i := range hits {
		h := &hits[i]
		r, err := parseHeadOf(heads, h.Ref)
		if err != nil {
			return err
		}
		var after []byte
		if h == last {
			after = tail
		}
		if err := r.check(int(h.Off/blockSize), lead, parts[i].Dst, after); err != nil {
			return err
		}
		lead, heads = nil, heads[headLen(h.Ref.Len):]
	}
	return nil
}
