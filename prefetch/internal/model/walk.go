package model

import (
	"time"

	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// walking fetches the next files of a program that works through directories. Package walk has the rules.
type walking struct {
	silent
	walker walk.Walker
	cursor fileCursor
	issued bool // a want has been issued since the last manifests were prepared
}

func (m *walking) Observe(v View, e *Event) {
	switch e.What {
	case Arriving:
		m.walker.Read(&e.Access)
	case Visit:
		e.Claim.Walked = false
		if v.Set().Loose() {
			e.Claim.Walked = m.walker.Visit(&e.Access)
		}
	case Listing:
		m.walker.ClientListed(&e.Access)
	case Listed:
		m.walker.Listed(e.Ino, e.Entries, e.Complete)
	case Step:
		for dir, ok := m.walker.NextListing(); ok; dir, ok = m.walker.NextListing() {
			v.List(dir)
		}
	case Dispatched:
		m.prepare(v)
	}
}

// Propose offers all of a small file, and the start of a large one. A walk that has read much gets enough of the start to
// keep the link busy until read-ahead takes over.
func (m *walking) Propose(v View, urgent bool) Verdict {
	for ; urgent && v.Set().Loose(); m.walker.Advance() {
		next, ok := m.walker.Peek()
		if !ok {
			break
		}
		owner, f := v.Locate(next.Ino, next.Size, next.Kind)
		if !owner.Set().Loose() || f.readWithin(time.Minute) {
			continue
		}
		head := max(extent.WholeFile, min(v.Limits().Window, owner.Set().Spare))
		f.Units = f.UnitAt(head-1) - f.First + 1
		if verdict := offerFile(owner, Want{Model: Walk, Displaces: true}, f, m.cursor.in(f.Ino), nil); verdict != Refused {
			m.issued = m.issued || verdict == Issued
			return verdict
		}
	}
	return Refused
}

// prepare fetches the manifests of the next files, so that their batches take one round trip instead of two.
func (m *walking) prepare(v View) {
	if !m.issued {
		return
	}
	m.issued = false
	var ranges []extent.Range
	window := v.Limits().Window
	for _, f := range m.walker.Upcoming(2*window, extent.WholeFile) {
		ranges = append(ranges, extent.Range{Ino: f.Ino, Len: min(f.Size, window)})
	}
	v.Prepare(ranges)
}
