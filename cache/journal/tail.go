package journal

import (
	"cmp"
	"slices"
)

// Position is an offset in the journal's files. The zero Position is before all of them.
type Position struct {
	Segment uint64
	Off     int64
}

// Before reports whether p comes before q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Segment, q.Segment), cmp.Compare(p.Off, q.Off)) < 0
}

// End returns the position after the last record.
func (j *Journal) End() Position {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range slices.Backward(j.segments) {
		if s.size > 0 {
			return Position{s.number, s.size}
		}
	}
	return Position{}
}

// Grown returns a channel that has a value after each Append. It is for one reader.
func (j *Journal) Grown() <-chan struct{} { return j.grown }

// Piece is a part of the journal's files.
type Piece struct {
	Position
	Data  []byte
	First uint64 // the oldest segment that the journal still has
	// Compacted, if not 0, is an earlier segment that a Copy should compact as the journal has.
	Compacted uint64
}

// End returns the position after the piece.
func (p Piece) End() Position { return Position{p.Segment, p.Off + int64(len(p.Data))} }

// Tail reads the next bytes from a position into buf, for a Copy. It skips segments that were removed, and has no Data
// at the end. It is for one reader, which holds back Compact until EndTail.
func (j *Journal) Tail(from Position, buf []byte) (Piece, error) {
	for {
		piece, f, n := j.nextPiece(from, len(buf))
		if n == 0 {
			return piece, nil
		}
		_, err := f.ReadAt(buf[:n], piece.Off)
		if piece.Data = buf[:n]; err == nil || !j.isTrimmed(piece.Segment) {
			j.noteRead(piece.Position, n, err)
			return piece, err
		}
	}
}

func (j *Journal) isTrimmed(segment uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return segment < j.first()
}

func (j *Journal) nextPiece(from Position, limit int) (piece Piece, f *segmentFile, n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.tail == nil {
		j.tail = &tailReader{}
	}
	piece = Piece{Position: from, First: j.first()}
	for _, s := range j.segments {
		at := Position{Segment: s.number}
		if s.number == from.Segment {
			at.Off = from.Off
		}
		if s.number >= from.Segment && at.Off < s.size {
			piece.Position = at
			j.tail.advance(&piece)
			return piece, s.file, int(min(int64(limit), s.size-at.Off))
		}
	}
	return piece, nil, 0
}

// EndTail says that the reader of Tail has given up its Copy. The next one must begin at the zero Position.
func (j *Journal) EndTail() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tail = nil
}

// tailReader is how far the reader of Tail has come. Its copy must not lose records before it has their Published records.
type tailReader struct {
	segment uint64
	untold  []compaction // oldest first
}

// compaction is a compacted segment, and the last one that may have the Published records for it.
type compaction struct{ segment, publishedBy uint64 }

// needs reports whether there is a reader that has not passed a segment.
func (r *tailReader) needs(s *segment) bool { return r != nil && r.segment <= s.number }

// advance notes that a piece is read. With each new segment it lets the copy compact one, so that it neither grows nor stalls.
func (r *tailReader) advance(p *Piece) {
	r.segment = p.Segment
	if p.Off > 0 {
		return
	}
	r.untold = slices.DeleteFunc(r.untold, func(c compaction) bool { return c.segment < p.First })
	if len(r.untold) > 0 && r.untold[0].publishedBy < p.Segment {
		p.Compacted = r.untold[0].segment
		r.untold = r.untold[1:]
	}
}
