package cache

import "slices"

// startCompactionLocked compacts in the background if there is anything to compact.
func (p *Pool) startCompactionLocked() {
	if p.compacting || p.nextToCompactLocked() == nil {
		return
	}
	p.compacting = true
	p.background.Go(func() {
		defer p.endCompaction()
		for {
			p.mu.Lock()
			seg := p.nextToCompactLocked()
			p.mu.Unlock()
			if seg == nil {
				return
			}
			removed := p.compact(seg)
			if !removed {
				return
			}
		}
	})
}

func (p *Pool) endCompaction() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.compacting = false
}

// maxSpread is how many times more segments there may be than the cached bytes would fill. When blobs
// die in random order, a factor of 3 rewrites about 6 % of the bytes.
const maxSpread = 3

// nextToCompactLocked returns a segment whose blobs should move, or nil: one in a closed copy, the oldest on a disk that is
// retired or over its budget while another has room, or the sparsest if there are too many files.
func (p *Pool) nextToCompactLocked() *segment {
	if p.closed {
		return nil
	}
	if i := slices.IndexFunc(p.index.segments, (*segment).inClosedCopy); i >= 0 {
		return p.index.segments[i]
	}
	if seg := p.oldestOnCrowdedDiskLocked(); seg != nil {
		return seg
	}
	return p.sparsestOfTooManyLocked()
}

// oldestOnCrowdedDiskLocked returns a segment that can leave a disk that is retired or over its budget, or nil.
func (p *Pool) oldestOnCrowdedDiskLocked() *segment {
	for _, v := range p.volumes {
		withinBudget := v.writable() && v.bytes <= v.budget
		if v.bytes == 0 || withinBudget {
			continue
		}
		for _, seg := range p.index.segments {
			if seg.shelf.volume == v && !seg.inOpenCopy() && seg.fitsElsewhere() {
				return seg
			}
		}
	}
	return nil
}

// fitsElsewhere reports whether a disk of the segment's namespace has room for its blobs.
func (seg *segment) fitsElsewhere() bool {
	return slices.ContainsFunc(seg.shelf.space.shelves, func(sh *shelf) bool {
		return sh.volume.takesRecords() && sh.volume.budget-sh.volume.bytes > seg.bytes()
	})
}

// sparsestOfTooManyLocked returns nil unless there are more segments than maxSpread allows.
func (p *Pool) sparsestOfTooManyLocked() *segment {
	mergeable := slices.DeleteFunc(slices.Clone(p.index.segments), (*segment).isWorthKeeping)
	allowed := maxSpread*p.bytes/p.segmentSize + int64(4+2*len(p.spaces)*len(p.volumes))
	if int64(len(mergeable)) <= allowed {
		return nil
	}
	var sparsest *segment
	for _, seg := range mergeable {
		inUse := seg.isHead() || seg.inOpenCopy()
		sparse := len(seg.slots) < maxRecords/maxSpread && seg.used < p.segmentSize/maxSpread
		if inUse || !sparse {
			continue
		}
		if sparsest == nil || seg.used < sparsest.used {
			sparsest = seg
		}
	}
	return sparsest
}

// compact moves a segment's blobs to the newest segments, which removes it. It reports whether it
// succeeded.
func (p *Pool) compact(seg *segment) bool {
	var c cleanup
	p.mu.Lock()
	p.sealLocked(seg, &c)
	slots := slices.Clone(seg.slots)
	p.mu.Unlock()
	p.clean(&c)
	var raw []byte
	for _, s := range slots {
		if s.live() {
			raw = slices.Grow(raw[:0], int(s.size()))[:s.size()]
			if !p.move(seg, s, raw) {
				return false
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return seg.removed
}

// move rewrites one record, using raw as its buffer. The blob keeps its policy state and is readable
// throughout. It reports whether compaction can go on.
func (p *Pool) move(seg *segment, s slot, raw []byte) bool {
	rec, err := p.readRecord(seg, s.off(), s.size(), raw, 0)
	if err != nil {
		p.readFailed(seg, s.off(), err)
		return !isTransient(err)
	}
	var before, after cleanup
	var r reservation
	p.mu.Lock()
	err = errNoRoom
	if !p.closed {
		r, err = p.reserveLocked(seg.shelf.space, 0, s.key, recordLen(s.size()), &before)
	}
	p.mu.Unlock()
	p.clean(&before)
	if err != nil {
		return false
	}
	err = p.writeRecords([]newRecord{{reservation: r, blob: rawBlob(rec.ref, rec.kind, raw)}})

	defer p.clean(&after)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteLocked(r.seg.shelf.volume, storing, err, &after)
	to, written := p.settleLocked(r, err, &after)
	from, ok := slotFrom(seg.slots, s.off())
	cached := ok && seg.slots[from].live()
	getsNoHoles := seg.garbage > 0 || seg.copy != nil
	switch {
	case written && cached:
		p.index.insert(r.seg, to, seg.slots[from].state())
		p.freeLocked(seg, from, &after)
		seg.shelf.space.rewritten += int64(len(raw))
	case written:
		p.freeLocked(r.seg, to, &after)
	case cached && getsNoHoles && !seg.slots[from].state().Pinned():
		// The disk is full and the segment gets no holes, so only the loss of this blob frees the segment.
		seg.shelf.space.evicted++
		p.dropLocked(seg.id(from), &after)
	default:
		return false
	}
	return true
}
