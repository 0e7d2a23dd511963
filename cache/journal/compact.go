package journal

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/spokefs/spokefs/storage/disk"
)

// One file that takes long to upload keeps Trim from removing any later segment. If all records of such a segment are done,
// it is replaced by one with only what may refer to older segments: its Published and Promised records, and notes.

// compactName is the file in which a segment's replacement is written.
const compactName = "compact.new"

// Compact frees the space of the done segments that Trim must leave. A record must have been released only after its
// Published record was appended, or its file must be gone. Segments that Tail has yet to read are left.
func (j *Journal) Compact() error {
	j.trimMu.Lock()
	defer j.trimMu.Unlock()
	for s := j.nextToCompact(); s != nil; s = j.nextToCompact() {
		// Without their Published records, what is left of the files in older segments would be replayed.
		if err := j.Sync(); err != nil {
			return err
		}
		if err := j.compact(s); err != nil {
			return fmt.Errorf("journal: compact %s: %w", segmentName(s.number), err)
		}
	}
	return nil
}

func (j *Journal) nextToCompact() *segment {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.segments) < 3 || j.segments[0].live == 0 || j.failed != nil {
		return nil
	}
	for _, s := range j.segments[1 : len(j.segments)-1] {
		if s.live == 0 && !s.compacted && s.size > j.cfg.Segment/2 && s.number > j.unrecorded && !j.tail.needs(s) {
			return s
		}
	}
	return nil
}

func (j *Journal) compact(s *segment) error {
	log, size, err := s.writeReplacement(j.dir)
	if err != nil {
		return err
	}
	old, err := j.replace(s, &segmentFile{dir: j.dir, number: s.number, log: log}, size)
	if old == nil {
		log.Close()
	} else {
		old.free(len(old.files) > 0 && j.syncDir())
	}
	return err
}

// replace makes f the file of a segment, and returns the old one. It returns nil if the segment is to stay as it is.
func (j *Journal) replace(s *segment, f *segmentFile, size int64) (*segmentFile, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !slices.Contains(j.segments, s) || j.tail.needs(s) { // a writer has trimmed it on a full disk, or a new copy has begun
		return nil, nil
	}
	if err := j.dir.Rename(compactName, segmentName(s.number)); err != nil { // a power loss may leave either file
		return nil, err
	}
	s.file, f = f, s.file
	s.size = size
	s.sums = nil
	s.compacted = true
	if j.tail != nil {
		j.tail.untold = append(j.tail.untold, compaction{s.number, j.lastLocked().number})
	}
	return f, nil
}

// writeReplacement writes what must stay of a full segment to compactName, durably, and returns that file.
func (s *segment) writeReplacement(dir disk.Dir) (f disk.File, size int64, err error) {
	kept, err := s.metaRecords()
	if err != nil {
		return nil, 0, err
	}
	dir.Remove(compactName) // an earlier attempt may have left it; if it stays, Open fails
	if f, err = dir.Open(compactName, disk.CreateNew); err != nil {
		return nil, 0, err
	}
	_, err = f.WriteAt(kept, 0)
	if err := errors.Join(err, f.Sync()); err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, int64(len(kept)), nil
}

// metaRecords returns what must stay of a full segment. That is never nothing, because Tail skips an empty segment.
func (s *segment) metaRecords() ([]byte, error) {
	kept, head := make([]byte, headLen), make([]byte, headLen)
	encodeHead(kept, &Record{Type: synced}, 0)
	firstChange := uint64(math.MaxUint64) // notes on this record and on later ones are done
	for off := int64(0); off < s.size; {
		if _, err := s.file.ReadAt(head, off); err != nil {
			return nil, err
		}
		r, _, ok := decodeHead(head)
		if !ok {
			return nil, fmt.Errorf("damaged at %d", off)
		}
		switch {
		case r.Type == Published || r.Type == Promised:
			kept = append(kept, head...)
		case isNote(&r) && r.Base < firstChange:
			note := make([]byte, headLen+r.Len)
			if _, err := s.file.ReadAt(note, off); err != nil {
				return nil, err
			}
			kept = append(kept, note...)
		case !isMeta(&r):
			firstChange = min(firstChange, r.Seq)
		}
		off += headLen + dataLen(&r)
	}
	return kept, nil
}
