package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// found is a record of an earlier run.
type found struct {
	rec   Record
	place Place
}

// ownerFile is the file that holds the owner's name.
const ownerFile = "OWNER"

// own checks the owner's name, or writes it for a new journal.
func (j *Journal) own(owner string) error {
	f, err := j.dir.Open(ownerFile, disk.ReadOnly)
	if errors.Is(err, fs.ErrNotExist) {
		return j.take(owner)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	p := make([]byte, min(size, 1024))
	if _, err := f.ReadAt(p, 0); err != nil {
		return err
	}
	if string(p) != owner {
		return fmt.Errorf("%w: it is %q's, this is %q", ErrForeign, p, owner)
	}
	return nil
}

// take writes the owner's name atomically, so that a power loss cannot leave a partial file.
func (j *Journal) take(owner string) error {
	const fresh = ownerFile + ".new"
	f, err := j.dir.Open(fresh, disk.Create)
	if err != nil {
		return err
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt([]byte(owner), 0)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return errors.Join(j.dir.Rename(fresh, ownerFile), j.dir.Sync())
}

// load reads the records of earlier runs. A torn record ends the last segment, even if good records follow it, because a
// power loss can keep any pieces of what was not synced. A record with damaged data stays, and cannot be read. It is an error
// if a head that was synced is beyond repair: nothing then says where the next record begins, or whose writes are lost.
func (j *Journal) load() error {
	entries, err := j.dir.List()
	if err != nil {
		return err
	}
	for _, e := range entries {
		hex, ok := strings.CutSuffix(e.Name, suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(hex, 16, 64)
		if err != nil {
			return fmt.Errorf("%q is not a segment's name", e.Name)
		}
		f, err := openSegmentFile(j.dir, n)
		if err != nil {
			return err
		}
		j.segments = append(j.segments, &segment{number: n, file: f, changes: 1}) // its writer may not have synced it
	}
	slices.SortFunc(j.segments, func(a, b *segment) int { return int(int64(a.number) - int64(b.number)) })
	var all []scanned
	for i, s := range j.segments {
		if i > 0 && s.number != j.segments[i-1].number+1 {
			return fmt.Errorf("segment %s is missing: records between are lost", segmentName(j.segments[i-1].number+1))
		}
		if all, err = s.scan(all); err != nil {
			return fmt.Errorf("%s: %w", segmentName(s.number), err)
		}
	}
	all = j.withoutTornTail(all)
	for i, s := range j.segments {
		for ; len(all) > 0 && all[0].place.segment == s.number && err == nil; all = all[1:] {
			err = j.enter(s, &all[0])
		}
		if err == nil {
			err = j.cutTornTail(s, i == len(j.segments)-1)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", segmentName(s.number), err)
		}
	}
	return j.removeStrayDataFiles(entries)
}

// scanned is a record whose head is valid.
type scanned struct {
	found
	note    []byte
	oneFlip bool // its data is damaged in what seems to be a single bit
}

// scan appends a segment's records to all, up to the first invalid head.
func (s *segment) scan(all []scanned) ([]scanned, error) {
	size, err := s.file.Size()
	if err != nil {
		return nil, err
	}
	head, buf := make([]byte, headLen), make([]byte, min(size, MaxData))
	for off := int64(0); off+headLen <= size; {
		if _, err := s.file.ReadAt(head, off); err != nil {
			return nil, err
		}
		rec, sum, ok := decodeHead(head)
		if !ok || off+headLen+dataLen(&rec) > size {
			break
		}
		data := buf[:dataLen(&rec)]
		if _, err := s.file.ReadAt(data, off+headLen); err != nil {
			return nil, err
		}
		r := scanned{found: found{rec, Place{segment: s.number, off: off, size: int32(headLen + len(data)), firstSum: int32(len(s.sums))}}}
		s.sums = appendSums(s.sums, data)
		got := s.sums[r.place.firstSum:].total()
		r.place.damaged = got != sum
		r.oneFlip = r.place.damaged && isOneFlippedBit(int64(len(data)), got, sum)
		if isNote(&rec) && !r.place.damaged {
			r.note = slices.Clone(data)
		}
		all = append(all, r)
		off += int64(r.place.size)
	}
	return all, nil
}

// withoutTornTail cuts records before the first one that a power loss may have torn. A write does not count as torn if the records
// that remain show that the hub has it.
func (j *Journal) withoutTornTail(all []scanned) []scanned {
	var durable uint64
	for _, r := range all {
		if r.rec.Type == synced || r.place.segment != j.lastLocked().number { // a segment is synced before the next one begins
			durable = max(durable, r.rec.Seq)
		}
	}
	for {
		published := map[fabric.Ino]uint64{}
		for _, r := range all {
			if r.rec.Type == Published {
				published[r.rec.Ino] = max(published[r.rec.Ino], r.rec.Seq)
			}
		}
		first := slices.IndexFunc(all, func(r scanned) bool {
			atHub := r.rec.Type == Write && !isNote(&r.rec) && r.rec.Seq <= published[r.rec.Ino]
			return r.place.damaged && !r.oneFlip && r.rec.Seq > durable && !atHub
		})
		if first < 0 {
			return all
		}
		all = all[:first]
	}
}

// enter adds the next record of a segment.
func (j *Journal) enter(s *segment, r *scanned) error {
	if !isMeta(&r.rec) && r.rec.Seq <= j.seq {
		return fmt.Errorf("record %d at %d comes twice or out of order", r.rec.Seq, s.size)
	}
	// This includes Published: the records it covers may be gone, and their numbers must not be reused.
	j.seq = max(j.seq, r.rec.Seq)
	n := int64(r.place.size)
	switch {
	case r.rec.Type == synced:
		j.syncedSeq = max(j.syncedSeq, r.rec.Seq)
	case isNote(&r.rec):
		j.notes[r.rec.Base] = r.note
	default:
		j.old = append(j.old, r.found)
		s.live += n
		j.live.Add(n)
	}
	s.size += n
	return nil
}

// cutTornTail removes what follows the records that a segment has entered, unless that was durable.
func (j *Journal) cutTornTail(s *segment, last bool) error {
	size, err := s.file.Size()
	if err != nil || s.size == size {
		return err
	}
	if !last {
		return s.damage(size)
	}
	if lost, err := j.syncedAfter(s, size); err != nil || lost {
		return errors.Join(err, s.damage(size))
	}
	return errors.Join(s.file.Truncate(s.size), s.file.Sync())
}

// damage returns the error for a segment that was synced up to size, but whose records are valid only up to s.size.
func (s *segment) damage(size int64) error {
	return fmt.Errorf("the segment is damaged after %d of %d bytes, which were synced", s.size, size)
}

// syncedAfter reports whether a later valid record shows that the data at s.size had been synced.
func (j *Journal) syncedAfter(s *segment, size int64) (bool, error) {
	const window = 1 << 20
	buf := make([]byte, min(size, window+headLen))
	for at := s.size + 1; at+headLen <= size; at += window {
		n := min(int64(len(buf)), size-at)
		if _, err := s.file.ReadAt(buf[:n], at); err != nil {
			return false, err
		}
		for i := int64(0); i < window && i+headLen <= n; i++ {
			if binary.LittleEndian.Uint32(buf[i:]) != magic {
				continue
			}
			if rec, _, ok := decodeHead(buf[i : i+headLen]); ok && rec.Type == synced && rec.Seq > j.seq {
				return true, nil
			}
		}
	}
	return false, nil
}

// Replay returns the records of earlier runs that are not known to be at the hub, in order, and
// forgets the rest. A Promised among them needs no Done. Call it once, before the first Append of a run that has any.
func (j *Journal) Replay(yield func(r Record, p Place) error) error {
	j.mu.Lock()
	old := j.old
	j.old = nil
	j.mu.Unlock()
	type state struct{ seq, base uint64 }
	published := map[fabric.Ino]state{}
	for _, f := range old {
		if f.rec.Type == Published {
			p := published[f.rec.Ino]
			published[f.rec.Ino] = state{max(p.seq, f.rec.Seq), max(p.base, f.rec.Base)}
		}
	}
	for _, f := range old {
		p, ok := published[f.rec.Ino]
		if f.rec.Type == Published || ok && f.rec.Seq <= p.seq {
			j.Done(f.place)
			continue
		}
		if ok {
			f.rec.Base = max(f.rec.Base, p.base)
		}
		if f.rec.Type == Promised {
			j.Done(f.place)
		}
		if err := yield(f.rec, f.place); err != nil {
			return err
		}
	}
	return nil
}
