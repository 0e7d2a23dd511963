package model

import "github.com/spokefs/spokefs/prefetch/internal/extent"

// sample fetches the rest of a sample inside a large file. A kernel that reads a few pages at a time would otherwise wait
// for each chunk in turn.
type sample struct{ silent }

func (m sample) Observe(v View, e *Event) {
	switch e.What {
	case JumpMiss:
		m.guessRest(v, e)
	case RowMiss:
		m.expect(v, e, e.Sample)
	case RecordMiss:
		if e.File.Units == 1 && e.Off+e.Len < e.Sample.End() {
			v.Expect(Want{Model: Sample, Unit: e.File.First, Rest: true}, v.Now())
		}
	}
}

// guessRest takes a jump to be as long as most samples are. That also holds while its file is being fetched whole,
// since the sample is needed long before its turn.
func (m sample) guessRest(v View, e *Event) {
	jump := e.Sample
	if rest := min(jump.Off+v.Set().Jumps.LeastSample(), e.Size) - jump.End(); rest > 0 {
		m.expect(v, e, extent.Range{Ino: jump.Ino, Off: jump.End(), Len: rest})
	}
}

func (sample) expect(v View, e *Event, needed extent.Range) {
	if extent.IsSmallRequest(e.Len, v.Limits().Page) && needed.End() > e.Off+e.Len {
		v.ExpectPiece(Sample, 0, needed)
	}
}
