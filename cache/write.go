package cache

import (
	"errors"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

var (
	errNoRoom     = errors.New("no room: the cache is too small, fully pinned, or has no working disk")
	errCompacting = errors.New("no room until a compaction has ended") // no fault, so it is not logged
)

// reservation is the place of a record that is being written.
type reservation struct {
	seg         *segment
	off         int64
	entry       int64 // offset in the table
	needsHeader bool
}

// newRecord is a blob in its Raw form, and the place for it.
type newRecord struct {
	reservation
	blob storage.Blob
	putOptions
}

type putOptions struct {
	ahead bool // no reader has asked for the blobs yet
	// stable promises that if any blob fails, the caller leaves the data of all unchanged for good. That saves a copy.
	stable bool
	// uncached asks to keep the records out of the page cache.
	uncached bool
}

// follows reports whether a record and its table entry come directly after those of another.
func (r *newRecord) follows(last *newRecord) bool {
	return r.seg == last.seg && r.off == last.off+recordLen(last.blob.Ref.Len) && r.entry == last.entry+entryLen
}

// maxAdjacent is the most records that one system call writes.
const maxAdjacent = 32

// put stores the blobs that are not cached yet, evicting others to make room. They must be in their Raw form. Once a blob
// is in the index, admitted is called with the lock held. put returns how many blobs it could not store.
//
// Records are written together where they are adjacent: the kernel needs half the time for a megabyte in one piece.
func (p *Pool) put(sp *space, blobs []storage.Blob, opt putOptions, admitted func(storage.Ref, evict.ID)) (failed int) {
	if len(blobs) == 0 {
		return 0
	}
	lane := p.enterLane(sp)
	defer p.leaveLane(sp, lane)
	var room [maxAdjacent]newRecord
	reserved := 0
	commit := func() {
		if reserved == 0 {
			return
		}
		if err := p.commit(sp, room[:reserved], opt.ahead, admitted); err != nil {
			failed += reserved
		}
		reserved = 0
	}
	for _, b := range blobs {
		if !cacheable(b.Ref) || len(b.Data) != int(b.Ref.Len) {
			failed++
			continue
		}
		if reserved == len(room) || reserved > 0 && !p.mayHoldBack(room[reserved-1].off-room[0].off+recordLen(b.Ref.Len)) {
			commit()
		}
		place, err := p.reserve(sp, lane, sp.key(&b.Ref), recordLen(b.Ref.Len))
		if place.seg == nil {
			if p.noteWrite(err) != nil {
				failed++
			}
			continue
		}
		next := newRecord{place, b, opt}
		if reserved > 0 && !next.follows(&room[reserved-1]) {
			commit()
		}
		room[reserved] = next
		reserved++
	}
	commit()
	return failed
}

// mayHoldBack reports whether one writer may have n bytes reserved. Those cannot be evicted, so in a small cache they would
// displace what is worth more.
func (p *Pool) mayHoldBack(n int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return n <= (p.limit-p.pinnedLocked())/256
}

// commit writes adjacent records and enters them into the index.
func (p *Pool) commit(sp *space, records []newRecord, ahead bool, admitted func(storage.Ref, evict.ID)) error {
	err := p.writeRecords(records)
	var c cleanup
	p.mu.Lock()
	p.noteLocked(records[0].seg.shelf.volume, storing, err, &c)
	for _, r := range records {
		i, ok := p.settleLocked(r.reservation, err, &c)
		if !ok {
			continue
		}
		if _, raced := p.index.Find(r.seg.slots[i].key); raced {
			p.freeLocked(r.seg, i, &c)
		} else {
			admitted(r.blob.Ref, p.admitLocked(sp, r.seg, i, ahead))
		}
	}
	p.writeBehindLocked(records[0].seg)
	measure := errors.Is(err, disk.ErrNoSpace) || p.index.clock-p.measuredAt > min(p.limit/32, 32<<20)
	if records[0].off == 0 || measure {
		p.startCompactionLocked()
	}
	p.mu.Unlock()
	p.clean(&c)
	if measure {
		p.measure()
	}
	return p.noteWrite(err)
}

// admitLocked makes a written slot live.
func (p *Pool) admitLocked(sp *space, seg *segment, i int, ahead bool) evict.ID {
	key := seg.slots[i].key
	size := int64(seg.slots[i].size())
	p.index.clock += size
	limit, _ := p.limitsLocked(sp.share)
	sp.share.policy.Age(sp.share, size, limit)
	id := seg.id(i)
	p.index.insert(seg, i, sp.share.policy.Admit(key, size, ahead))
	if sp.pins[key] > 0 {
		p.index.Set(id, sp.share.policy.Pin(p.index.Blob(id), true))
	}
	return id
}

// noteWrite logs the first of a series of failed writes.
func (p *Pool) noteWrite(err error) error {
	p.mu.Lock()
	failed := err != nil && !errors.Is(err, errCompacting)
	first := failed && !p.writeFailing && !p.closed
	p.writeFailing = failed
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
func (p *Pool) reserve(sp *space, lane int, key uint64, n int64) (r reservation, err error) {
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
			switch {
			case wasteful != nil:
			case p.bytes+need-min(p.garbage, p.segmentSize) <= p.limit:
				r, err = p.reserveLocked(sp, lane, key, n, &c)
			case p.compacting:
				err = errCompacting
			default:
				err = errNoRoom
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
func (p *Pool) reserveLocked(sp *space, lane int, key uint64, n int64, c *cleanup) (reservation, error) {
	sh := p.shelfLocked(sp, n)
	if sh == nil {
		return reservation{}, errNoRoom
	}
	if head := sh.heads[lane]; head != nil {
		full := head.size+n > p.segmentSize || len(head.slots) >= maxRecords
		// Blobs count as being as old as their segment, so a namespace that writes little must not keep
		// appending to an old one.
		old := p.index.clock-head.born > max(p.limit/8, p.segmentSize)
		if full || old {
			p.sealLocked(head, c)
		}
	}
	seg := sh.heads[lane]
	if seg == nil {
		seg = &segment{shelf: sh, lane: lane, number: p.newNumberLocked()}
		sh.heads[lane] = seg
		p.addSegmentLocked(seg)
		p.chargeLocked(seg, 0, 0, entryLen)
	}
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

// newNumberLocked returns a number that no file of the pool has.
func (p *Pool) newNumberLocked() uint64 {
	p.nextNumber++
	return p.nextNumber - 1
}

func (p *Pool) addSegmentLocked(seg *segment) {
	if seg.copy != nil {
		seg.copy.segments++
	}
	p.nextSeq++
	seg.seq, seg.born = p.nextSeq, p.index.clock
	p.index.segments = append(p.index.segments, seg)
}

// sealLocked ends appending to a segment.
func (p *Pool) sealLocked(seg *segment, c *cleanup) {
	if !seg.isHead() {
		return
	}
	seg.shelf.heads[seg.lane] = nil
	seg.slots = append(make([]slot, 0, len(seg.slots)), seg.slots...) // frees the spare capacity
	if seg.empty() {
		p.forgetSegmentLocked(seg)
		c.removed = append(c.removed, seg)
	}
}

// writeRecords writes adjacent records. The write may outlast the call, so it first copies data that is not stable.
func (p *Pool) writeRecords(records []newRecord) error {
	at, uncached, size := records[0].reservation, records[0].uncached, 0
	for _, r := range records {
		size += int(headLen(r.blob.Ref.Len))
		if !r.stable {
			size += len(r.blob.Data)
		}
	}
	buf := bufpool.Get(size + len(records)*entryLen)
	piece, entries := (*buf)[:0], (*buf)[size:size]
	pieces := make([][]byte, 0, 2*len(records))
	for _, r := range records {
		piece = appendHead(piece, r.blob.Ref, r.blob.Kind, r.blob.Data)
		if r.stable {
			pieces, piece = append(pieces, piece, r.blob.Data), piece[len(piece):]
		} else {
			piece = append(piece, r.blob.Data...)
		}
		entries = appendEntry(entries, hashOf(&r.blob.Ref), r.off, r.blob.Ref.Len)
	}
	if len(piece) > 0 {
		pieces = append(pieces, piece)
	}
	return at.seg.shelf.volume.writes.run(func() error {
		defer bufpool.Put(buf)
		return p.writeEncoded(at, pieces, entries, uncached)
	})
}

// writeAtOnce writes pieces with one call, also to a file that takes no vectors, such as an encrypted one.
func writeAtOnce(f disk.File, off int64, pieces [][]byte) error {
	if _, plain := f.Fd(); plain || len(pieces) == 1 {
		return disk.WriteVectorAt(f, off, pieces...)
	}
	size := 0
	for _, p := range pieces {
		size += len(p)
	}
	buf := bufpool.Get(size)
	defer bufpool.Put(buf)
	joined := (*buf)[:0]
	for _, p := range pieces {
		joined = append(joined, p...)
	}
	_, err := f.WriteAt(joined, off)
	return err
}

// writeEncoded writes records and then their table entries, so that a process that dies in between leaves no entry for a
// partial record.
func (p *Pool) writeEncoded(at reservation, records [][]byte, entries []byte, uncached bool) error {
	data, err := p.files.acquire(at.seg, &at.seg.data, disk.Create)
	if err != nil {
		return err
	}
	defer p.files.release(&at.seg.data)
	if !uncached || !disk.WriteUncached(data, at.off, records...) {
		if err := writeAtOnce(data, at.off, records); err != nil {
			return err
		}
	}
	table, err := p.files.acquire(at.seg, &at.seg.table, disk.Create)
	if err != nil {
		return err
	}
	defer p.files.release(&at.seg.table)
	if at.needsHeader {
		if _, err := table.WriteAt([]byte(tableHeader), 0); err != nil {
			return err
		}
	}
	_, err = table.WriteAt(entries, at.entry)
	return err
}

// settleLocked records the outcome of a write. If the record is usable, it returns the index of its
// slot, which the caller must insert or free.
func (p *Pool) settleLocked(r reservation, err error, c *cleanup) (int, bool) {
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
