package cache

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// maxTable bounds a table: an entry and an eviction for each record of a segment of one-byte blobs.
const maxTable = entryLen * (1 + 2*maxSegment/(recordFixed+5))

// loader reads the segments that earlier processes left. It reuses its buffers, so that a start makes
// little garbage.
type loader struct {
	pool   *Pool
	table  []byte
	slots  []slot
	wanted map[*segment][][2]uint32
}

// load fills the index of a new pool and brings the pool within its limit. It fails only if the
// process is out of descriptors or memory, which is never a reason to delete a file.
func (p *Pool) load(shelves []*shelf) error {
	l := loader{pool: p, wanted: map[*segment][][2]uint32{}}
	var all []*segment
	for _, sh := range shelves {
		if sh.volume.err != nil {
			continue
		}
		found, err := l.loadShelf(sh)
		if outOfResources(err) {
			p.files.close()
			return err
		}
		if err != nil {
			p.takeOut(sh.volume, err)
		}
		all = append(all, found...)
	}
	all = slices.DeleteFunc(all, func(seg *segment) bool { return seg.shelf.volume.err != nil })
	slices.SortStableFunc(all, func(a, b *segment) int { return cmp.Compare(a.number, b.number) })
	p.probePunching(all)

	var c cleanup
	p.mu.Lock()
	blobs := 0
	for _, seg := range all {
		blobs += len(seg.slots)
	}
	p.index.expect(blobs)
	for _, seg := range all {
		p.adoptLocked(seg, l.wanted[seg], &c)
	}
	p.mu.Unlock()
	p.clean(&c)
	p.measure()
	p.shrink()
	return nil
}

// probePunching finds the volumes on which evicted records still take space.
func (p *Pool) probePunching(segments []*segment) {
	probed := map[*volume]bool{}
	for _, seg := range segments {
		v := seg.shelf.volume
		if probed[v] || v.noPunch || seg.copy != nil {
			continue
		}
		if f, err := p.files.acquire(seg, &seg.data, disk.ReadWrite); err == nil {
			probed[v] = true
			v.noPunch = errors.Is(f.Punch(roundUp(seg.size), diskBlock), errors.ErrUnsupported)
			p.files.release(&seg.data)
		}
	}
}

// adoptLocked adds a loaded segment to the index.
func (p *Pool) adoptLocked(seg *segment, wanted [][2]uint32, c *cleanup) {
	if !p.index.setPages(seg, len(seg.slots)) {
		p.index.setPages(seg, 0)
		c.removed = append(c.removed, seg)
		return
	}
	p.addSegmentLocked(seg)
	var used, end, garbage int64
	for i := range seg.slots {
		s := &seg.slots[i]
		used += roundUp(s.end()) - max(roundDown(s.off()), end)
		end = roundUp(s.end())
		p.index.insert(seg, i, seg.share().policy.Admit(s.key, int64(s.size()), false))
	}
	p.restoreWantedLocked(seg, wanted)
	if seg.isAdopted() {
		garbage = max(seg.copy.size-used, 0)
	} else if seg.shelf.volume.noPunch {
		garbage = roundUp(seg.size) - used
	}
	table := seg.tableLen
	seg.tableLen = 0
	p.chargeLocked(seg, used, garbage, table)
}

// loadShelf returns the segments of a directory, and removes the cache's files that none of them needs.
func (l *loader) loadShelf(sh *shelf) ([]*segment, error) {
	entries, err := sh.dir.List()
	if err != nil {
		return nil, err
	}
	sizes := map[string]int64{}
	copies := map[uint64]*Copy{}
	for _, e := range entries {
		sizes[e.Name] = e.Size
		if n, ok := fileNumber(e.Name, copySuffix); ok && e.Plain {
			copies[n] = &Copy{shelf: sh, number: n, size: e.Size}
		}
	}
	var segments []*segment
	var ours []string
	needed := map[string]bool{}
	for _, e := range entries {
		kind := path.Ext(e.Name)
		n, ok := ownNumber(e.Name)
		if !ok {
			continue
		}
		ours = append(ours, e.Name)
		l.pool.nextNumber = max(l.pool.nextNumber, n+1)
		seg := &segment{shelf: sh, number: n, size: e.Size, tableLen: sizes[tableName(n)], inherited: true}
		_, hasRecords := sizes[segmentName(n)] // a release that knows no heads may have used their number
		if e.Plain && kind == suffix {
			err = l.loadSegment(seg)
		} else if e.Plain && kind == headsSuffix && !hasRecords {
			err = l.loadHeads(seg, copies)
		}
		if err != nil { // it says nothing about the content, so the file stays
			return nil, err
		}
		if len(seg.slots) == 0 {
			continue
		}
		segments = append(segments, seg)
		l.wanted[seg] = parseWanted(l.table[entryLen:])
		needed[e.Name] = true
		needed[tableName(n)] = true
		if seg.copy != nil {
			needed[copyName(seg.copy.number)] = true
		}
	}
	for _, name := range slices.DeleteFunc(ours, func(name string) bool { return needed[name] }) {
		if err := sh.dir.RemoveAll(name); err != nil {
			return nil, err
		}
	}
	return segments, nil
}

// loadHeads is loadSegment for a segment in a copy. Without that copy or a valid table, it gets no slots.
func (l *loader) loadHeads(seg *segment, copies map[uint64]*Copy) error {
	if err := readHeadsHeader(seg, copies); err != nil || seg.copy == nil {
		return err
	}
	err := l.readTable(seg)
	if outOfResources(err) {
		return err
	}
	if err == nil {
		seg.hasHeader = true
		seg.tableLen = int64(len(l.table))
		seg.slots = parseTable(nil, l.table[entryLen:], seg.shelf.space.salt, seg.size)
	}
	return nil
}

// loadSegment sets a segment's slots from its table. If there is no valid table, it builds one.
func (l *loader) loadSegment(seg *segment) error {
	err := l.readTable(seg)
	if outOfResources(err) {
		return err
	}
	seg.hasHeader = err == nil
	if !seg.hasHeader {
		if err := l.scan(seg); err != nil {
			return err
		}
		if len(l.table) > entryLen {
			err := writeTable(seg, l.table)
			seg.hasHeader = err == nil
		}
	}
	seg.tableLen = 0
	if seg.hasHeader {
		seg.tableLen = int64(len(l.table))
	}
	l.slots = parseTable(l.slots[:0], l.table[entryLen:], seg.shelf.space.salt, seg.size)
	seg.slots = slices.Clone(l.slots)
	return nil
}

var errNoTable = errors.New("no valid table")

func (l *loader) readTable(seg *segment) error {
	if seg.tableLen < entryLen || seg.tableLen > maxTable {
		return errNoTable
	}
	f, err := seg.shelf.dir.Open(tableName(seg.number), disk.ReadOnly)
	if err != nil {
		return err
	}
	defer f.Close()
	n := int(seg.tableLen) / entryLen * entryLen
	l.table = slices.Grow(l.table[:0], n)[:n]
	if _, err := f.ReadAt(l.table, 0); err != nil {
		return err
	}
	if string(l.table[:entryLen]) != tableHeader {
		return errNoTable
	}
	return nil
}

// parseTable appends the records that a table lists and that were not evicted. It skips entries that
// overlap an earlier one or lie outside the segment.
func parseTable(slots []slot, table []byte, salt uint64, size int64) []slot {
	var end int64
	evictions := false
	for ; len(table) >= entryLen; table = table[entryLen:] {
		hash := binary.LittleEndian.Uint64(table)
		off := int64(binary.LittleEndian.Uint32(table[8:]))
		n := binary.LittleEndian.Uint32(table[12:])
		validLen := n > 0 && n <= storage.MaxRaw
		validPlace := off >= end && off < maxSegment && off+recordLen(n) <= size
		switch {
		case n == 0 && hash == evictionMark:
			if i, ok := slotFrom(slots, off); ok {
				slots[i].setNext(0)
				evictions = true
			}
		case validLen && validPlace:
			slots = append(slots, newSlot(makeKey(hash^salt, n), off))
			end = off + recordLen(n)
		}
	}
	if evictions {
		slots = slices.DeleteFunc(slots, func(s slot) bool { return s.dead() })
	}
	return slots
}

// scan builds a table from the heads of a segment's records. It stops at the first invalid head and
// cuts off the rest of the file.
func (l *loader) scan(seg *segment) error {
	l.table = append(l.table[:0], tableHeader...)
	f, err := seg.shelf.dir.Open(segmentName(seg.number), disk.ReadWrite)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	head := make([]byte, maxHead)
	var off int64
	for off < min(seg.size, maxSegment) {
		n, err := f.ReadAt(head, off)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		r, ok := decodeHead(head[:n])
		if !ok || off+recordLen(r.ref.Len) > seg.size {
			break
		}
		l.table = appendEntry(l.table, hashOf(&r.ref), off, r.ref.Len)
		off += recordLen(r.ref.Len)
	}
	if off == seg.size {
		return nil
	}
	seg.size = off
	return f.Truncate(off)
}

// writeTable writes a segment's whole table. The header goes last, so that a partial table is invalid.
func writeTable(seg *segment, table []byte) error {
	name := tableName(seg.number)
	if err := seg.shelf.dir.RemoveAll(name); err != nil {
		return err
	}
	f, err := seg.shelf.dir.Open(name, disk.CreateNew)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(table[entryLen:], entryLen)
	if err == nil {
		_, err = f.WriteAt(table[:entryLen], 0)
	}
	return errors.Join(err, f.Close())
}
