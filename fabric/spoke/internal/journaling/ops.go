package journaling

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Defer calls apply, which may queue a deferred op, and journals that op before anybody can queue the next. It reports false if
// the journal has refused the op, which then lasts only once the hub has it.
func (j *Journal) Defer(ctx context.Context, apply func() *oplog.Op) (journaled bool, err error) {
	if err := j.ops.Acquire(ctx); err != nil {
		return false, err
	}
	defer j.ops.Unlock()
	op := apply()
	if op == nil {
		return true, nil
	}
	head, data := op.Encode()
	place, seq, err := j.Append(head, data)
	if err != nil {
		j.meta.Journaled(nil, len(data))
		return false, nil
	}
	j.meta.Journaled(&oplog.Record{Seq: seq, Place: place}, len(data))
	return true, nil
}

// Dequeue records that the hub has applied a batch, and then calls pop, which removes its ops from their queues.
func (j *Journal) Dequeue(b *meta.Batch, pop func()) {
	j.ops.Lock()
	defer j.ops.Unlock()
	d := j.meta.Departure(&b.Batch.Batch)
	j.writeNotesLocked(d.Notes)
	if n := len(d.Done); n > 0 { // if this record is lost, a replay sends the ops again and the hub recognizes them
		j.Append(journal.Record{Type: journal.Published, Seq: d.Done[n-1].Seq}, nil)
	}
	for _, r := range d.Done {
		j.Free(r.Place)
	}
	pop()
}

// NoteSkips returns once the journal says which queued ops are skipped.
func (j *Journal) NoteSkips() {
	j.ops.Lock()
	defer j.ops.Unlock()
	j.writeNotesLocked(j.meta.Departure(&oplog.Batch{}).Notes)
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
