package journaling

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Defer defers a change, and journals its op before anybody can queue the next. It returns nil if the op must go to the hub. check
// comes after the last wait, and may refuse the change. If the journal refuses the op, the op lasts only once the hub has it.
func (j *Journal) Defer(ctx context.Context, change *meta.Change, check func() error) (d *meta.Deferred, refused bool, err error) {
	if err := j.ops.Acquire(ctx); err != nil {
		return nil, false, err
	}
	defer j.ops.Unlock()
	if err := check(); err != nil {
		return nil, false, err
	}
	d = change.Defer()
	if d == nil || d.Op == nil {
		return d, false, nil
	}
	head, data := d.Op.Encode()
	place, seq, err := j.Append(head, data)
	if err != nil {
		d.Journaled(nil, len(data))
		return d, true, nil
	}
	d.Journaled(&oplog.Record{Seq: seq, Place: place}, len(data))
	return d, false, nil
}

// FinishBatch finishes a batch that the hub has answered. It records which ops the hub has applied or skipped, and frees their records.
func (j *Journal) FinishBatch(r meta.Reply) error {
	j.ops.Lock()
	defer j.ops.Unlock()
	return r.Finish(j.recordDepartureLocked)
}

func (j *Journal) recordDepartureLocked(d oplog.Departure) {
	j.writeNotesLocked(d.Notes)
	if n := len(d.Done); n > 0 { // if this record is lost, a replay sends the ops again and the hub recognizes them
		// Without an inode, a Published record covers the deferred ops up to Seq.
		j.Append(journal.Record{Type: journal.Published, Seq: d.Done[n-1].Seq}, nil)
	}
	for _, r := range d.Done {
		j.Free(r.Place)
	}
}

// NoteSkips returns once the journal says which queued ops are skipped.
func (j *Journal) NoteSkips() {
	j.ops.Lock()
	defer j.ops.Unlock()
	j.writeNotesLocked(j.meta.SkipNotes())
}

// writeNotesLocked writes the notes that the last call has not written.
func (j *Journal) writeNotesLocked(notes []oplog.Note) {
	before := j.noted
	j.noted = nil
	for _, note := range notes {
		written := slices.Contains(before, note)
		if !written {
			written = j.Annotate(note.Seq, []byte(note.Text)) == nil // on a full disk, the record of the loss is missing too
		}
		if written {
			j.noted = append(j.noted, note)
		}
	}
}
