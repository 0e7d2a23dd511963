package cache

import (
	"errors"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

var errNoRoom = errors.New("no room: the cache is too small, fully pinned, or has no working disk")

// reservation is the place of a record that is being written.
type reservation struct {
	seg         *segment
	off         int64
	entry       int64 // offset in the table
	needsHeader bool
}

// put stores a blob unless it is already cached, evicting others to make room. Once the blob is in the
// index, admitted is called with the lock held. An error means only that the blob was not cached.
func (p *Pool) put(sp *space, ref storage.Ref, kind storage.Kind, raw []byte, ahead bool, admitted func(evict.ID)) error {
	if !cacheable(ref) || len(raw) != int(ref.Len) {
		return storage.ErrInvalid
	}
	key := sp.key(&ref)
	r, err := p.reserve(sp, key, recordLen(ref.Len))
	if r.seg == nil {
		return p.noteWrite(err)
	}
	err = p.writeRecord(r, ref, kind, raw)

	var c cleanup
	p.mu.Lock()
	if i, ok := p.settleLocked(r, err, &c); ok {
		if _, raced := p.index.Find(key); raced {
			p.freeLocked(r.seg, i, &c)
		} else {
			p.index.clock += int64(ref.Len)
			limit, _ := p.limitsLocked(sp.share)
			sp.share.policy.Age(sp.share, int64(ref.Len), limit)
			id := r.seg.id(i)
			p.index.insert(r.seg, i, sp.share.policy.Admit(key, int64(ref.Len), ahead))
			if sp.pins[key] > 0 {
				p.index.Set(id, sp.share.policy.Pin(p.index.Blob(id), true))
			}
			admitted(id)
		}
	}
	measure := errors.Is(err, disk.ErrNoSpace) || p.index.clock-p.measuredAt > min(p.limit/32, 32<<20)
	if r.off == 0 || measure {
		p.startCompactionLocked()
	}
	p.mu.Unlock()
	p.clean(&c)
	if measure {
		p.measure()
	}
	return p.noteWrite(err)
}

// noteWrite logs the first of a series of failed writes.
func (p *Pool) noteWrite(err error) error {
	p.mu.Lock()
	first := err != nil && !p.writeFailing && !p.closed
	p.writeFailing = err != nil
	p.mu.Unlock()
	if first {
		p.slog.Warn("cache: write failed; reads bypass the cache", "err", err)
	}
	return err
}

// roomFor returns the most that a record of n bytes adds: it may straddle a block, and the table may grow by one.
func roomFor(n int64) int64 { return roundUp(n) + 2*diskBlock }

// reserve makes room for a record of n bytes and assigns its place. It returns no reservation and no
// error if the blob is already cached.
func (p *Pool) reserve(sp *space, key uint64, n int64) (r reservation, err error) {
	need := roomFor(n)
	for compacted := false; ; compacted = true {
		var c cleanup
		var wasteful *segment
		p.mu.Lock()
		_, cached := p.index.Find(key)
		switch {
		case cached:
		case p.closed || need > p.limit-p.pinnedLocked():
			err = errNoRoom
		default:
			wasteful = p.evictLocked(sp.share, p.limit-need, !compacted, &c)
			// While compaction is freeing garbage, the cache may exceed its limit by one segment.
			if wasteful == nil && p.bytes+need-min(p.garbage, p.segmentSize) > p.limit {
				err = errNoRoom
			} else if wasteful == nil {
				r, err = p.reserveLocked(sp, key, n, &c)
			}
		}
		p.mu.Unlock()
		p.clean(&c)
		if wasteful == nil {
			return r, err
		}
		p.compact(wasteful)
		p.endCompaction()
	}
}

// reserveLocked assigns a place to a record, regardless of the limit.
func (p *Pool) reserveLocked(sp *space, key uint64, n int64, c *cleanup) (reservation, error) {
	sh := p.shelfLocked(sp, n)
	if sh == nil {
		return reservation{}, errNoRoom
	}
	// Blobs count as being as old as their segment, so a namespace that writes little must not keep
	// appending to an old one.
	if seg := sh.head; seg != nil && (seg.size+n > p.segmentSize || len(seg.slots) >= maxRecords ||
		p.index.clock-seg.born > max(p.limit/8, p.segmentSize)) {
		p.sealLocked(seg, c)
	}
	if sh.head == nil {
		sh.head = &segment{shelf: sh, number: p.nextNumber}
		p.nextNumber++
		p.addSegmentLocked(sh.head)
		p.chargeLocked(sh.head, 0, 0, entryLen)
	}
	seg := sh.head
	if !p.index.setPages(seg, len(seg.slots)+1) {
		return reservation{}, errNoRoom
	}
	r := reservation{seg: seg, off: seg.size, entry: seg.tableLen, needsHeader: !seg.hasHeader}
	seg.slots = append(seg.slots, newSlot(key, r.off))
	seg.size += n
	from, to := seg.ownBlocks(len(seg.slots) - 1)
	p.chargeLocked(seg, to-from, 0, entryLen)
	return r, nil
}

func (p *Pool) addSegmentLocked(seg *segment) {
	p.nextSeq++
	seg.seq, seg.born = p.nextSeq, p.index.clock
	p.index.segments = append(p.index.segments, seg)
}

// sealLocked ends appending to a segment.
func (p *Pool) sealLocked(seg *segment, c *cleanup) {
	if seg.shelf.head != seg {
		return
	}
	seg.shelf.head = nil
	seg.slots = append(make([]slot, 0, len(seg.slots)), seg.slots...) // frees the spare capacity
	if seg.empty() {
		p.forgetSegmentLocked(seg)
		c.removed = append(c.removed, seg)
	}
}

// writeRecord writes the data, then the head, then the table entry, so that a process that dies in
// between leaves nothing that points at a partial record.
func (p *Pool) writeRecord(r reservation, ref storage.Ref, kind storage.Kind, raw []byte) error {
	buf := bufferPool.Get().(*buffers)
	defer bufferPool.Put(buf)
	data, err := p.files.acquire(r.seg, &r.seg.data, disk.Create)
	if err != nil {
		return err
	}
	defer p.files.release(&r.seg.data)
	head := appendHead(buf.block[:0], ref, kind, raw)
	if len(head)+len(raw) <= len(buf.block) {
		head = append(head, raw...) // a small record takes one system call
	} else if _, err := data.WriteAt(raw, r.off+int64(len(head))); err != nil {
		return err
	}
	if _, err := data.WriteAt(head, r.off); err != nil {
		return err
	}
	table, err := p.files.acquire(r.seg, &r.seg.table, disk.Create)
	if err != nil {
		return err
	}
	defer p.files.release(&r.seg.table)
	if r.needsHeader {
		if _, err := table.WriteAt(append(buf.head[:0], tableHeader...), 0); err != nil {
			return err
		}
	}
	_, err = table.WriteAt(appendEntry(buf.head[:0], hashOf(&ref), r.off, ref.Len), r.entry)
	return err
}

// settleLocked records the outcome of a write. If the record is usable, it returns the index of its
// slot, which the caller must insert or free.
func (p *Pool) settleLocked(r reservation, err error, c *cleanup) (int, bool) {
	p.noteLocked(r.seg.shelf.volume, storing, err, c)
	if r.seg.removed {
		return 0, false
	}
	i, _ := slotFrom(r.seg.slots, r.off)
	if err != nil {
		p.freeLocked(r.seg, i, c)
		return 0, false
	}
	r.seg.hasHeader = true
	return i, true
}
