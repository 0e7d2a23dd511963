package cache

import (
	"bytes"
	"iter"
	"path/filepath"
	"slices"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Copy is a plain file on a disk of the cache, which its user fills with the whole content of a file. The cache can then
// keep that file's chunks there and free their records, so that the disk holds the bytes once.
//
// Such chunks are read, checked, pinned and evicted like any others. Once the Copy is closed, or its process has ended,
// compaction moves them back into records. The cache never changes the file, because a program may have it mapped even then.
type Copy struct {
	store   *Store // nil if an earlier process has left it
	shelf   *shelf
	number  uint64 // in the file's name
	size    int64
	adopted bool // see adopt.go

	// Guarded by Pool.mu.
	open     bool
	damaged  bool
	segments int // that keep their data here
	version  int // counts the calls that end a Share
}

// NewCopy makes an empty Copy for size bytes. It needs a disk that has room and can punch holes, and otherwise returns nil.
// The cache must not be encrypted.
func (s *Store) NewCopy(size int64) *Copy {
	p := s.pool
	c := &Copy{store: s, size: size, open: true}
	p.mu.Lock()
	most := size
	for _, sh := range s.space.shelves {
		v := sh.volume
		holdsCopies := v.takesRecords() && !v.noPunch && sh.dir.Path() != ""
		if room := v.budget - v.copies; holdsCopies && room >= most {
			c.shelf = sh
			most = room
		}
	}
	if c.shelf == nil || s.closed {
		p.mu.Unlock()
		return nil
	}
	c.shelf.volume.copies += size
	c.number = p.newNumberLocked()
	p.mu.Unlock()
	err := c.shelf.volume.writes.run(func() error { return writeNewFile(c.shelf.dir, copyName(c.number), nil) })
	if err != nil {
		c.Close()
		return nil
	}
	return c
}

func writeNewFile(dir disk.Dir, name string, content []byte) error {
	f, err := dir.Open(name, disk.CreateNew)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(content, 0)
	return err
}

// Path returns the name of the file.
func (c *Copy) Path() string { return filepath.Join(c.shelf.dir.Path(), copyName(c.number)) }

// Share moves cached chunks into the copy, in the background. chunks yields their offsets there, and those whose bytes
// are not at that place stay in their records. Unshare must precede any change of the file.
func (c *Copy) Share(chunks iter.Seq2[storage.Ref, int64]) {
	s := c.store
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.closed || !c.open {
		return
	}
	m := &copyMove{copy: c, version: c.version, segmentSize: s.pool.segmentSize}
	s.done.Go(func() {
		select {
		case s.pool.copyTurn <- struct{}{}:
			m.run(chunks)
			<-s.pool.copyTurn
		case <-s.ctx.Done():
		}
	})
}

// Unshare ends the cache's use of the file. With keep it first moves the chunks back into records, and otherwise they are lost.
func (c *Copy) Unshare(keep bool) {
	p := c.store.pool
	p.mu.Lock()
	c.version++
	segments := slices.DeleteFunc(slices.Clone(p.index.segments), func(seg *segment) bool { return seg.copy != c })
	p.mu.Unlock()
	for _, seg := range segments {
		if keep {
			p.compact(seg) // if that fails, the rest is lost below
		}
		var after cleanup
		p.mu.Lock()
		if !seg.removed {
			p.forgetSegmentLocked(seg)
			after.removed = append(after.removed, seg)
		}
		p.mu.Unlock()
		p.clean(&after)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	c.damaged = false
}

// Damaged reports whether a read of a shared chunk has failed its check, or Evict has dropped one.
func (c *Copy) Damaged() bool {
	c.store.pool.mu.Lock()
	defer c.store.pool.mu.Unlock()
	return c.damaged
}

// Close leaves the file to the cache, which removes it once its chunks have moved back.
func (c *Copy) Close() {
	p := c.store.pool
	p.mu.Lock()
	if c.open {
		c.shelf.volume.copies -= c.size
	}
	c.open = false
	c.version++
	p.startCompactionLocked()
	p.mu.Unlock()
	p.removeIfUnused(c)
}

func (p *Pool) removeIfUnused(c *Copy) {
	p.mu.Lock()
	unused := !c.open && c.segments == 0
	p.mu.Unlock()
	if unused {
		p.removeFile(c.shelf, copyName(c.number))
	}
}

// copyMove is one call of Share.
type copyMove struct {
	copy        *Copy
	version     int
	segmentSize int64

	seg          *segment // is being put together; may be nil
	heads, table []byte   // its files, the former without its header
}

func (m *copyMove) run(chunks iter.Seq2[storage.Ref, int64]) {
	s := m.copy.store
	f, err := m.copy.shelf.dir.Open(copyName(m.copy.number), disk.ReadOnly)
	if err != nil {
		return
	}
	defer f.Close()
	for ref, off := range chunks {
		if s.ctx.Err() != nil {
			return
		}
		s.awaitRecord(ref)
		m.add(f, ref, off)
		if !m.segmentIsFull() {
			continue
		}
		mayGoOn := m.commit()
		if !mayGoOn {
			return
		}
	}
	if m.seg != nil {
		m.commit()
	}
}

func (m *copyMove) segmentIsFull() bool {
	return m.seg != nil && (m.seg.size >= m.segmentSize || len(m.seg.slots) >= maxRecords)
}

// add takes a chunk into the segment if it is cached, and the copy has the same bytes at off.
func (m *copyMove) add(f disk.File, ref storage.Ref, off int64) {
	s := m.copy.store
	buf := bufpool.Get(2 * int(ref.Len))
	defer bufpool.Put(buf)
	cached, copied := (*buf)[:ref.Len], (*buf)[ref.Len:]
	kind, ok := s.read(ref, cached, 0, false)
	if !ok {
		return
	}
	if _, err := f.ReadAt(copied, off); err != nil || !bytes.Equal(cached, copied) {
		return
	}
	if m.seg == nil {
		m.seg = &segment{shelf: m.copy.shelf, copy: m.copy, hasHeader: true}
		m.heads = m.heads[:0]
		m.table = append(m.table[:0], tableHeader...)
	}
	seg := m.seg
	m.heads = appendPlacedHead(m.heads, off, rawBlob(ref, kind, cached))
	m.table = appendEntry(m.table, hashOf(&ref), seg.size, ref.Len)
	seg.slots = append(seg.slots, newSlot(s.space.key(&ref), seg.size))
	seg.size += recordLen(ref.Len)
}

// commit writes the segment's files, and lets it replace the chunks' records. It reports whether the move can go on.
func (m *copyMove) commit() bool {
	p := m.copy.store.pool
	seg := m.seg
	m.seg = nil
	p.mu.Lock()
	seg.number = p.newNumberLocked()
	p.mu.Unlock()
	err := writeHeads(seg, append(headsHeader(seg), m.heads...), m.table)

	var after cleanup
	defer p.clean(&after)
	p.mu.Lock()
	defer p.mu.Unlock()
	stillShared := m.version == m.copy.version
	usable := err == nil && stillShared && seg.shelf.volume.writable()
	if usable {
		usable = p.index.setPages(seg, len(seg.slots))
	}
	if !usable {
		p.index.setPages(seg, 0)
		after.removed = append(after.removed, seg)
		return false
	}
	p.addSegmentLocked(seg)
	p.chargeLocked(seg, roundUp(seg.size), 0, int64(len(m.table)))
	for _, s := range slices.Clone(seg.slots) {
		p.takeOverLocked(seg, s, &after)
	}
	return true
}

// takeOverLocked makes a slot that is being written the place of its blob, with the blob's policy state. If the blob has
// been evicted or lies in an open copy already, it frees the slot instead.
func (p *Pool) takeOverLocked(seg *segment, s slot, c *cleanup) {
	i, _ := slotFrom(seg.slots, s.off())
	if id, ok := p.index.Find(s.key); ok {
		old, at := p.index.locate(id)
		if old.shelf.space == seg.shelf.space && !old.inOpenCopy() {
			p.index.insert(seg, i, old.slots[at].state())
			p.freeLocked(old, at, c)
			return
		}
	}
	p.freeLocked(seg, i, c)
}
