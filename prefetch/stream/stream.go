// Package stream is the model of a reader that goes through a file in order: it bids for a window ahead of each,
// which doubles with every read that goes on where the last one ended.
//
// Deprecated: The spoke no longer uses this package; see package engine.
package stream

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	minWindow = 1 << 20   // bytes
	maxSkip   = 256 << 10 // bytes that a reader in order may leave out
)

// Model implements prefetch.Predictor. It keeps 24 bytes for each stream until its Close.
type Model struct {
	maxWindow int64
	readers   map[uint32]reader
	due       prefetch.Bid // Len 0: none
}

type reader struct {
	next   int64 // where it reads next
	window int64 // how far ahead of it is fetched
	ahead  int64 // up to where that has been bid for
}

// New gives a model whose windows grow to maxWindow bytes.
func New(maxWindow int64) *Model {
	return &Model{maxWindow: maxWindow, readers: map[uint32]reader{}}
}

// Observe implements prefetch.Predictor.
func (m *Model) Observe(a *prefetch.Access) {
	switch a.Op {
	case prefetch.Read:
		m.readers[a.Stream] = m.read(m.readers[a.Stream], a)
	case prefetch.Close:
		delete(m.readers, a.Stream)
	}
}

func (m *Model) read(r reader, a *prefetch.Access) reader {
	end := a.Off + a.Len
	if a.Off < r.next || a.Off > r.next+maxSkip {
		return reader{next: end}
	}
	r.next, r.window = end, min(max(2*r.window, minWindow), m.maxWindow)
	from, to := max(r.ahead, end), min(end+r.window, a.Size)
	if to > from && to-from >= min(r.window/2, a.Size-from) { // few bids, and large ones
		r.ahead = to
		m.due = prefetch.Bid{Stream: a.Stream, Ino: a.Ino, Off: from, Len: to - from, Use: 1}
	}
	return r
}

// Bid implements prefetch.Predictor.
func (m *Model) Bid(now fabric.Instant, dst []prefetch.Bid) []prefetch.Bid {
	if m.due.Due = now; m.due.Len > 0 {
		dst = append(dst, m.due)
	}
	m.due = prefetch.Bid{}
	return dst
}

// Outcome implements prefetch.Predictor: what was refused is bid for again, in a smaller window.
func (m *Model) Outcome(o prefetch.Outcome) {
	if r, ok := m.readers[o.Bid.Stream]; ok && o.What == prefetch.Cancelled {
		m.readers[o.Bid.Stream] = reader{next: r.next, window: r.window / 4, ahead: min(r.ahead, o.Bid.Off)}
	}
}
