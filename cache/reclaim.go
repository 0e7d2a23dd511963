package cache

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage/disk"
)

// cleanup collects the I/O that follows from changes made in one critical section. Pool.clean does it
// after the lock is released.
type cleanup struct {
	holes     []hole
	removed   []*segment // their files are deleted
	abandoned []*segment // their files are only closed
	failed    []*volume  // were taken out of use
}

// hole is an evicted record.
type hole struct {
	seg      *segment
	off      int64 // of the record
	entry    int64 // where its eviction goes in the table; 0 if there is no table
	from, to int64 // the range to punch
}

// maxGarbageShare is the part of the limit, as a divisor, that evicted records may occupy where holes
// cannot be punched. Less garbage means more rewriting.
const maxGarbageShare = 4

// isIndexFullLocked reports whether a new blob must displace another, however much room the disks have. It logs that once.
func (p *Pool) isIndexFullLocked() bool {
	if p.index.live < p.cfg.blobLimit() {
		return false
	}
	p.fullIndexNotice.Do(func() {
		p.slog.Warn("the cache cannot grow, because its index is full; give the node more memory", "chunks", p.index.live, "bytes", p.bytes)
	})
	return true
}

// evictLocked evicts until the cache takes at most target bytes, to make room for a share or for none.
// If only compaction can free more and mayCompact is true, it starts a compaction and returns the segment;
// the caller must then call compact and endCompaction.
func (p *Pool) evictLocked(to *share, target int64, mayCompact bool, c *cleanup) *segment {
	if p.bytes <= target && !p.isIndexFullLocked() {
		return nil
	}
	// Evicting a little extra lets neighbouring records share one hole. That is not worth the loss of
	// a protected blob.
	extra := min(p.limit/256, 4<<20)
	for p.garbage <= p.limit/maxGarbageShare {
		needed := p.bytes > target || p.isIndexFullLocked()
		if !needed && p.bytes <= target-extra {
			break
		}
		evicted := p.evictOneLocked(to, needed, c)
		if !evicted {
			break
		}
	}
	garbageIsInTheWay := p.bytes > target && p.garbage != 0
	if !garbageIsInTheWay || !mayCompact || p.compacting {
		return nil
	}
	p.compacting = true
	return slices.MaxFunc(p.index.segments, func(a, b *segment) int { return cmp.Compare(a.garbage, b.garbage) })
}

func (p *Pool) evictOneLocked(to *share, protected bool, c *cleanup) bool {
	id, ok := p.victimLocked(to, protected)
	if ok {
		seg, _ := p.index.locate(id)
		seg.shelf.space.evicted++
		p.dropLocked(id, c)
	}
	return ok
}

// shrink brings the cache within its limit.
func (p *Pool) shrink() {
	p.mu.Lock()
	limit := p.limit
	p.mu.Unlock()
	p.shrinkTo(limit)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.startCompactionLocked()
}

// shrinkTo evicts until the cache takes at most target bytes, or nothing more can be freed. It works in
// steps, so that readers get the lock in between. It reports whether it freed anything.
func (p *Pool) shrinkTo(target int64) (freed bool) {
	const step = 256 << 20
	for {
		var c cleanup
		p.mu.Lock()
		before := p.bytes
		wasteful := p.evictLocked(nil, max(target, before-step), true, &c)
		p.mu.Unlock()
		p.clean(&c)
		if wasteful != nil {
			p.compact(wasteful)
			p.endCompaction()
		}
		p.mu.Lock()
		after := p.bytes
		p.mu.Unlock()
		freed = freed || after < before
		if after <= target || after >= before && len(c.holes) == 0 {
			return freed
		}
	}
}

// Yield evicts about one segment's worth of blobs, because the node's own disk is full and data that
// exists nowhere else needs the room. It reports whether it freed anything.
func (p *Pool) Yield() bool {
	p.mu.Lock()
	target := max(p.bytes-p.segmentSize, 0)
	useful := slices.ContainsFunc(p.volumes, func(v *volume) bool { return !v.Dedicated && v.bytes > 0 })
	p.mu.Unlock()
	if !useful {
		return false
	}
	freed := p.shrinkTo(target)
	p.measure()
	return freed
}

// dropLocked removes a blob from the cache.
func (p *Pool) dropLocked(id evict.ID, c *cleanup) {
	seg, i := p.index.locate(id)
	seg.share().policy.Remove(p.index.Blob(id))
	p.freeLocked(seg, i, c)
}

// freeLocked frees a record's slot and its disk space. It invalidates the segment's IDs.
func (p *Pool) freeLocked(seg *segment, i int, c *cleanup) {
	h := hole{seg: seg, off: seg.slots[i].off()}
	h.from, h.to = seg.ownBlocks(i)
	p.index.remove(seg, i)
	if seg.empty() {
		p.forgetSegmentLocked(seg)
		c.removed = append(c.removed, seg)
		return
	}
	freed := h.to - h.from
	var garbage, table int64
	if seg.copy != nil && !seg.isAdopted() {
		h.to = h.from // the space is freed with the copy
	} else if seg.shelf.volume.noPunch || seg.isAdopted() { // the journal may still need an adopted file
		garbage, h.to = freed, h.from
	} else if seg.isHead() {
		h.to = max(h.from, min(h.to, seg.size)) // the next record may be written before the punch
	}
	if seg.tableLen > 0 {
		h.entry, table = seg.tableLen, entryLen
	} else {
		garbage, h.to = freed, h.from // without a table, a hole would hide the records after it
	}
	p.chargeLocked(seg, -freed, garbage, table)
	c.holes = append(c.holes, h)
	p.index.squeeze(seg)
}

// forgetSegmentLocked takes a segment and all its blobs out of the index.
func (p *Pool) forgetSegmentLocked(seg *segment) {
	for i := range seg.slots {
		if seg.slots[i].live() {
			seg.share().policy.Remove(p.index.Blob(seg.id(i)))
			p.index.remove(seg, i)
		}
	}
	p.chargeLocked(seg, -seg.used, -seg.garbage, -seg.tableLen)
	p.index.setPages(seg, 0)
	at := p.index.segmentFrom(seg.seq)
	p.index.segments = slices.Delete(p.index.segments, at, at+1)
	seg.slots, seg.dead, seg.removed = nil, 0, true
	if seg.copy != nil {
		seg.copy.segments--
	}
	if seg.isHead() {
		seg.shelf.heads[seg.lane] = nil
	}
}

// clean does the I/O that c calls for.
func (p *Pool) clean(c *cleanup) {
	for _, v := range c.failed {
		p.slog.Error("cache: disk failed; continuing without it", "dir", v.Dir.Path(), "err", v.err)
	}
	for _, seg := range slices.Concat(c.removed, c.abandoned) {
		p.files.retire(&seg.data)
		p.files.retire(&seg.table)
	}
	for _, seg := range c.removed {
		p.removeFile(seg.shelf, seg.dataName())
		p.removeFile(seg.shelf, tableName(seg.number))
		if seg.copy != nil {
			p.removeIfUnused(seg.copy)
		}
	}
	slices.SortStableFunc(c.holes, func(a, b hole) int { return cmp.Compare(a.seg.seq, b.seg.seq) })
	for rest := c.holes; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].seg == rest[0].seg {
			n++
		}
		seg, holes := rest[0].seg, rest[:n]
		seg.shelf.volume.writes.runEventually(func() { p.punch(seg, holes) })
		rest = rest[n:]
	}
}

func (p *Pool) removeFile(sh *shelf, name string) {
	sh.volume.writes.runEventually(func() {
		if err := sh.dir.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			p.slog.Warn("cache: cannot remove a file", "dir", sh.dir.Path(), "file", name, "err", err)
		}
	})
}

// punch records the eviction of some records of one segment and frees their blocks.
func (p *Pool) punch(seg *segment, holes []hole) {
	first := holes[0].entry // the entries of one critical section are consecutive
	var entries []byte
	for _, h := range holes {
		entries = appendEntry(entries, evictionMark, h.off, 0)
	}
	if first > 0 {
		if err := p.writeEntries(seg, entries, first); err != nil {
			defer p.writeEntries(seg, entries, first) // a full disk has room after the punch
		}
	}
	slices.SortFunc(holes, func(a, b hole) int { return cmp.Compare(a.from, b.from) })
	holes = slices.DeleteFunc(holes, func(h hole) bool { return h.from == h.to })
	for i := 0; i < len(holes); {
		from, to := holes[i].from, holes[i].to
		for i++; i < len(holes) && holes[i].from == to; i++ {
			to = holes[i].to
		}
		f, err := p.files.acquire(seg, &seg.data, disk.ReadWrite)
		if err == nil {
			err = f.Punch(from, to-from)
			p.files.release(&seg.data)
		}
		if err != nil {
			p.punchFailed(seg, to-from, err)
		}
	}
}

// writeEntries writes to a segment's table. If it fails, the next start lists evicted records, and
// drops each when it is read.
func (p *Pool) writeEntries(seg *segment, entries []byte, off int64) error {
	f, err := p.files.acquire(seg, &seg.table, disk.ReadWrite)
	if err != nil {
		return err
	}
	defer p.files.release(&seg.table)
	_, err = f.WriteAt(entries, off)
	return err
}

func (p *Pool) punchFailed(seg *segment, n int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(err, errors.ErrUnsupported) {
		seg.shelf.volume.noPunch = true
	}
	if !seg.removed {
		p.chargeLocked(seg, 0, n, 0)
	}
}
