package journal

import "github.com/spokefs/spokefs/fabric"

// A note is stored as a Write to an inode that cannot exist, followed by a Published record for that Write. Earlier
// releases therefore skip it, also when they keep or publish a copy of this journal.

const noteIno = ^fabric.Ino(0)

func isNote(r *Record) bool { return r.Type == Write && r.Ino == noteIno }

// Annotate attaches a note of at most MaxData bytes to the record with the given Seq, in place of any earlier note. A
// note is kept at least as long as its record, needs no Done, and does not count against the quota.
func (j *Journal) Annotate(seq uint64, note []byte) error {
	_, own, err := j.Append(Record{Type: Write, Ino: noteIno, Base: seq, Len: int64(len(note))}, note)
	if err == nil {
		_, _, err = j.Append(Record{Type: Published, Ino: noteIno, Seq: own}, nil)
	}
	return err
}

// TakeNotes returns the notes of earlier runs by the Seq of their records, and forgets them. A damaged note is nil.
func (j *Journal) TakeNotes() map[uint64][]byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	notes := j.notes
	j.notes = nil
	return notes
}
