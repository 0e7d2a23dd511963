package cache

import (
	"errors"
	"io/fs"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// read fills dst from offset off of a cached blob and reports whether it could. use says whether the
// read counts for the eviction policy. A damaged blob is dropped.
func (s *Store) read(ref storage.Ref, dst []byte, off int64, use bool) (storage.Kind, bool) {
	p, key := s.pool, s.space.key(&ref)
	for {
		p.mu.Lock()
		if m := s.inMemory[ref]; m != nil {
			s.readMemoryLocked(m, dst, off, use)
			p.mu.Unlock()
			return m.kind, true
		}
		id, ok := p.index.Find(key)
		if !ok {
			p.mu.Unlock()
			return 0, false
		}
		seg, i := p.index.locate(id)
		at, suspect := seg.slots[i].off(), seg.shelf.volume.faults[reading] > 0
		if use {
			s.useLocked(id, len(dst))
		}
		p.mu.Unlock()
		if seg.shelf.space != s.space {
			return 0, false
		}

		r, err := p.readRecord(seg, at, ref.Len, dst, off)
		if err == nil && r.ref != ref {
			err = errAbsent
		}
		if err == nil {
			if suspect {
				p.mu.Lock()
				p.noteLocked(seg.shelf.volume, reading, nil, nil)
				p.mu.Unlock()
			}
			return r.kind, true
		}
		if moved := p.readFailed(seg, at, err); !moved {
			if isDamage(err) {
				p.dropDamageAfter(seg, at)
			}
			return 0, false
		}
		use = false
	}
}

// readRecord fills dst from offset off of the blob of n bytes whose record starts at offset at. The
// result has no checksums.
func (p *Pool) readRecord(seg *segment, at int64, n uint32, dst []byte, off int64) (record, error) {
	v := seg.shelf.volume
	if !v.stalled() {
		return p.readUnguarded(seg, at, n, dst, off)
	}
	var r record
	buf := bufpool.Get(len(dst))
	err := v.reads.run(func() (err error) {
		r, err = p.readUnguarded(seg, at, n, *buf, off)
		return err
	})
	if err != nil {
		return record{}, err
	}
	copy(dst, *buf)
	bufpool.Put(buf)
	return r, nil
}

// readUnguarded waits for the disk however long it takes, which saves a copy and a goroutine.
func (p *Pool) readUnguarded(seg *segment, at int64, n uint32, dst []byte, off int64) (record, error) {
	f, err := p.files.acquire(seg, &seg.data, disk.ReadWrite)
	if err != nil {
		return record{}, err
	}
	defer p.files.release(&seg.data)
	buf := bufferPool.Get().(*buffers)
	defer bufferPool.Put(buf)
	r, err := readBlob(f, at, n, dst, off, buf)
	r.sums = nil
	return r, err
}

// readFailed drops the record that a read failed on, if the record is to blame. It reports whether the
// record had been evicted or moved during the read.
func (p *Pool) readFailed(seg *segment, at int64, err error) (moved bool) {
	var c cleanup
	p.mu.Lock()
	i, ok := slotFrom(seg.slots, at)
	moved = !ok || !seg.slots[i].live()
	if moved || isTransient(err) || errors.Is(err, fs.ErrClosed) {
		p.mu.Unlock()
		return moved
	}
	// After a crash a table can still list a record that was punched out. That is not corruption.
	corrupt := !errors.Is(err, errAbsent) && !(seg.inherited && errors.Is(err, errZeros))
	first := corrupt && !seg.damaged
	if corrupt {
		seg.shelf.space.corrupt++
		seg.damaged = true
	}
	if corrupt && seg.copy != nil {
		seg.copy.damaged = true
	}
	p.dropLocked(seg.id(i), &c)
	if !isDamage(err) {
		p.noteLocked(seg.shelf.volume, reading, err, &c)
	}
	p.mu.Unlock()
	if first {
		p.slog.Warn("cache: dropped an unreadable blob", "dir", seg.shelf.dir.Path(),
			"segment", seg.dataName(), "offset", at, "err", err)
	}
	p.clean(&c)
	return false
}
