package cache

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// An adopted file is a Copy that the cache has got by a hard link, and keeps for good. Its bytes that are no cached chunks count
// as garbage, so compaction frees the file when that pays.

const (
	// minAdoptingSegment keeps small caches from adopting, since they could not evict in small enough steps.
	minAdoptingSegment = 32 << 20
	// adoptedWorthKeeping is the size from which an adopted file is not compacted merely to save files.
	adoptedWorthKeeping = 16 << 20
)

// Adoption caches chunks in the file where they already lie, so that they are not written again. It is safe for concurrent use.
type Adoption struct {
	copy *Copy

	mu     sync.Mutex // guards chunks
	chunks []adoptedChunk
}

type adoptedChunk struct {
	ref  storage.Ref
	off  int64
	head []byte
}

// Adopt links a file into the cache. The file's bytes must never change, and Commit must follow. Adopt returns nil if the
// cache is small or encrypted, or has no room on that file system.
func (s *Store) Adopt(path string) *Adoption {
	p := s.pool
	p.mu.Lock()
	shelves := slices.DeleteFunc(slices.Clone(s.space.shelves), func(sh *shelf) bool {
		return !sh.volume.takesRecords() || sh.volume.budget < 16*p.segmentSize || sh.dir.Path() == ""
	})
	tooSmall, mostlyPinned := p.segmentSize < minAdoptingSegment, p.pinnedLocked() > p.limit/2
	if tooSmall || mostlyPinned || s.closed {
		shelves = nil
	}
	number := p.newNumberLocked()
	p.mu.Unlock()
	otherMounts := 0
	for _, sh := range shelves {
		c := &Copy{shelf: sh, number: number, adopted: true}
		err := sh.volume.writes.run(func() error { return c.link(path) })
		if err == nil {
			return &Adoption{copy: c}
		}
		if errors.Is(err, syscall.EXDEV) {
			otherMounts++
		}
	}
	if otherMounts > 0 && otherMounts == len(shelves) {
		p.otherMountNotice.Do(func() {
			p.slog.Warn("cache: large files are written twice, because no cache directory is on the journal's mount",
				"journal", filepath.Dir(path), "err", syscall.EXDEV)
		})
	}
	return nil
}

func (c *Copy) link(path string) error {
	if err := os.Link(path, c.Path()); err != nil {
		return err
	}
	f, err := c.shelf.dir.Open(copyName(c.number), disk.ReadOnly)
	if err == nil {
		defer f.Close()
		if _, plain := f.Fd(); plain {
			return nil
		}
	}
	return errors.Join(errors.ErrUnsupported, c.shelf.dir.Remove(copyName(c.number)))
}

// Add takes a chunk whose bytes are known to be right, and lie at off of the file.
func (a *Adoption) Add(ref storage.Ref, raw []byte, off int64) {
	head := appendPlacedHead(nil, off, rawBlob(ref, storage.Chunk, raw))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.chunks = append(a.chunks, adoptedChunk{ref, off, head})
}

// Commit caches the chunks as AddAll would. The file must have stopped growing.
func (s *Store) Commit(a *Adoption) {
	p, seg := s.pool, &segment{shelf: a.copy.shelf, copy: a.copy, hasHeader: true}
	slices.SortFunc(a.chunks, func(x, y adoptedChunk) int { return cmp.Compare(x.off, y.off) })
	var heads []byte
	table := []byte(tableHeader)
	for _, c := range a.chunks {
		if len(seg.slots) == maxRecords || seg.size >= maxSegment {
			break
		}
		heads = append(heads, c.head...)
		table = appendEntry(table, hashOf(&c.ref), seg.size, c.ref.Len)
		seg.slots = append(seg.slots, newSlot(s.space.key(&c.ref), seg.size))
		seg.size += recordLen(c.ref.Len)
	}
	if len(seg.slots) == 0 {
		p.removeIfUnused(a.copy)
		return
	}
	p.mu.Lock()
	seg.number = p.newNumberLocked()
	p.mu.Unlock()
	var file disk.Info
	header := headsHeader(seg)
	err := seg.shelf.volume.writes.run(func() (err error) {
		file, err = seg.shelf.dir.Stat(copyName(a.copy.number))
		if err != nil {
			return err
		}
		return writeHeads(seg, append(header, heads...), table)
	})
	if err == nil {
		p.makeRoom(s.space.share, file.Size)
	}

	var after cleanup
	inSite := s.HasPeers()
	p.mu.Lock()
	usable := err == nil && !p.closed && seg.shelf.volume.writable()
	if usable {
		usable = p.index.setPages(seg, len(seg.slots))
	}
	if !usable {
		p.index.setPages(seg, 0)
		after.removed = append(after.removed, seg)
		s.unwritten.Add(int64(len(seg.slots)))
	} else {
		p.addSegmentLocked(seg)
		p.chargeLocked(seg, roundUp(seg.size), max(file.Size-seg.size, 0), int64(len(table)))
		s.admitAdoptedLocked(seg, a.chunks, inSite, &after)
		p.startCompactionLocked()
	}
	p.mu.Unlock()
	p.clean(&after)
	p.measure()
}

// makeRoom evicts until n more bytes fit.
func (p *Pool) makeRoom(to *share, n int64) {
	var c cleanup
	p.mu.Lock()
	wasteful := p.evictLocked(to, p.limit-n, true, &c)
	p.mu.Unlock()
	p.clean(&c)
	if wasteful != nil {
		p.compact(wasteful)
		p.endCompaction()
	}
}

// admitAdoptedLocked makes a new segment's slots live, except those whose chunks are cached already.
func (s *Store) admitAdoptedLocked(seg *segment, chunks []adoptedChunk, inSite bool, c *cleanup) {
	p := s.pool
	for n, slot := range slices.Clone(seg.slots) {
		i, _ := slotFrom(seg.slots, slot.off())
		if _, cached := p.index.Find(slot.key); cached {
			p.freeLocked(seg, i, c)
			continue
		}
		id := p.admitLocked(s.space, seg, i, false)
		if inSite {
			p.markWrittenLocked(id)
		}
		s.retainLikeFlightLocked(chunks[n].ref, id)
	}
}

func (seg *segment) isAdopted() bool { return seg.copy != nil && seg.copy.adopted }

func (seg *segment) isWorthKeeping() bool { return seg.isAdopted() && seg.used >= adoptedWorthKeeping }
