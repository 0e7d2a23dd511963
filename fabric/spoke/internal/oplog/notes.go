package oplog

import (
	"slices"
)

// The journal learns in two ways that ops have left. One record covers all ops up to the oldest that stays. An op that has
// overtaken that one gets a note instead. Another note marks the first skipped op of a queue.

// The texts of the notes. Each also holds for other ops of the queue.
const (
	skipNote = "skip" // and the later ops
	leftNote = "left" // and the earlier ops
)

// Note is a text for the journal record with the number Seq.
type Note struct {
	Seq  uint64
	Text string
}

// Departure is what the journal must record when a batch has been applied.
type Departure struct {
	Done  []Record // no longer needed, oldest first
	Notes []Note   // must be written first
}

// Departure describes a batch that Pop is about to remove. For the empty batch it has only the notes on skipped ops.
func (l *Log) Departure(b *Batch) (d Departure) {
	inOrder := l.leavingInOrder(b.Steps)
	for i := range inOrder {
		if l.ops[i].Record.Seq != 0 {
			d.Done = append(d.Done, l.ops[i].Record)
		}
	}
	skipped, left := map[uint64]bool{}, map[uint64]int{}
	for p := range l.From(l.done + uint64(inOrder) + 1) {
		_, leaves := slices.BinarySearch(b.Steps, p.seq)
		queue := p.Rule.Queue
		switch i, noted := left[queue]; {
		case p.journaling != journaled:
		case leaves && noted:
			d.Notes[i].Seq = p.Record.Seq
		case leaves:
			left[queue] = len(d.Notes)
			d.Notes = append(d.Notes, Note{p.Record.Seq, leftNote})
		case p.Skip && !skipped[queue]:
			skipped[queue] = true
			d.Notes = append(d.Notes, Note{p.Record.Seq, skipNote})
		}
	}
	return d
}

// ApplyNotes marks the ops of an earlier process that were skipped, or that have left. notes are by Record.Seq.
func ApplyNotes(ops []Op, notes map[uint64][]byte) {
	gone := map[uint64]bool{}
	for i, p := range slices.Backward(ops) {
		note, noted := notes[p.Record.Seq]
		if string(note) == leftNote {
			gone[p.Rule.Queue] = true
		}
		ops[i].left = gone[p.Rule.Queue]
		ops[i].Skip = p.Skip || noted && string(note) != leftNote // a damaged note counts too
	}
}
