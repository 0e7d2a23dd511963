package model

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/readahead"
)

// stream reads ahead of sequential readers.
type stream struct {
	silent
	table readahead.Table
}

func (m *stream) Observe(v View, e *Event) {
	switch {
	case e.What == Failed:
		m.table.Rewind(e.Ino)
	case e.What != Read:
	case e.File.Units > 1:
		m.readAhead(v, e)
	case e.Hit != prefetch.Resident && e.Off == 0 && e.Len < e.File.Size:
		v.Expect(Want{Model: Stream, Unit: e.File.First, Rest: true}, v.Now())
	}
}

func (m *stream) readAhead(v View, e *Event) {
	f, end, l := &e.File, e.Off+e.Len, v.Limits()
	limit := min(l.ReadAhead, streamLead(l.Window, f), max(l.Space/8, 1<<20))
	if !f.Waited && v.Set().Loose() && !v.Unit(f.UnitAt(end-1)).Held {
		limit = 0 // the file seems to be cached, and a warm read should cost nothing more
	}
	if e.Claim.Bounded {
		limit = min(limit, e.Claim.Lead)
	}
	read := readahead.Read{At: v.Now(), Ino: e.Ino, Off: e.Off, Len: e.Len, Size: f.Size, Indexed: e.Claim.Indexed}
	next := m.table.Observe(read, l.Latency, limit)
	e.Claim.Sequential = next.Sequential
	nextBytePredicted := next.From <= end && end < next.To
	if nextBytePredicted && e.Hit != prefetch.Resident && f.UnitAt(end) == f.UnitAt(end-1) {
		v.Expect(Want{Model: Stream, Unit: f.UnitAt(end), Rest: true}, v.Now())
	}
	w := Want{Model: Stream, Context: next.Strength, Guess: true}
	for w.Unit = f.UnitAt(next.From); next.From < next.To && w.Unit <= f.UnitAt(next.To-1); w.Unit++ {
		// A step is due at once and is not paused halfway, or it would take several requests.
		off, intoStep := f.offsetOf(w.Unit), int64(0)
		if next.Step > 0 && off > next.From {
			intoStep = (off - next.From) % next.Step
		}
		beginsStep := intoStep < f.UnitSize
		w.Paced = next.Strength == readahead.MaxStrength && beginsStep
		off -= intoStep
		v.Expect(w, next.Order.Next(dueAfter(v, off-end)))
	}
}

// streamLead returns how many bytes the link calls for ahead of a stream. What lies beyond one and a half windows is not
// urgent, and goes in the background. Such a batch has one connection, so the reader would wait for a large one.
func streamLead(window int64, f *File) int64 {
	const largeBatch = 2 << 20
	if max(window/8, f.UnitSize) > largeBatch {
		return window * 3 / 2
	}
	return 2 * window
}

func (m *stream) Outlook(v View, unit int32) Outlook {
	if u := v.Unit(unit); !m.table.Expects(readahead.Read{At: v.Now(), Ino: u.Ino, Off: u.Off, Len: u.Len}) {
		return Overtaken
	}
	return Unknown
}
