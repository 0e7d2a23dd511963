// Package listing is the model of a walk over a tree: when files are opened in the order in which they were
// listed, it bids for the next ones. Who opens a file here and there gets none.
//
// Deprecated: The spoke no longer uses this package; see package engine.
package listing

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// Head is how much of a file is bid for, in bytes; the rest of a larger one is a stream.
const Head = 1 << 20

// minRun is how many opens near each other make a walk.
const minRun = 3

// Model implements prefetch.Predictor.
type Model struct {
	ahead, maxFiles int

	files []file             // of recent listings, in one order
	at    map[fabric.Ino]int // where each is in files
	last  int                // place of the newest open
	run   int                // opens in a row near the one before
	upTo  int                // where the bids have ended
	due   []file
}

type file struct {
	ino  fabric.Ino
	size int64
}

// New gives a model that keeps ahead files ahead of a walk. It starts anew when maxFiles have been listed.
func New(ahead, maxFiles int) *Model {
	return &Model{ahead: ahead, maxFiles: maxFiles, at: map[fabric.Ino]int{}}
}

// Observe implements prefetch.Predictor. A List is one regular file of a listing.
func (m *Model) Observe(a *prefetch.Access) {
	switch a.Op {
	case prefetch.List:
		if len(m.files) >= m.maxFiles {
			*m = *New(m.ahead, m.maxFiles)
		}
		if _, ok := m.at[a.Ino]; !ok {
			m.at[a.Ino] = len(m.files)
			m.files = append(m.files, file{a.Ino, a.Size})
		}
	case prefetch.Open:
		if i, ok := m.at[a.Ino]; ok {
			m.opened(i)
		}
	}
}

func (m *Model) opened(i int) {
	near := max(i-m.last, m.last-i) <= 2*m.ahead
	if m.last = i; !near {
		m.run, m.upTo = 0, i
		return
	}
	if m.run++; m.run < minRun || i+m.ahead/2 < m.upTo {
		return
	}
	if from, to := max(m.upTo, i+1), min(i+1+m.ahead, len(m.files)); from < to {
		m.due, m.upTo = m.files[from:to], to
	}
}

// Bid implements prefetch.Predictor.
func (m *Model) Bid(now fabric.Instant, dst []prefetch.Bid) []prefetch.Bid {
	for _, f := range m.due {
		dst = append(dst, prefetch.Bid{Ino: f.ino, Len: min(f.size, Head), Due: now, Use: 1})
	}
	m.due = nil
	return dst
}

// Outcome implements prefetch.Predictor: what was refused is bid for again.
func (m *Model) Outcome(o prefetch.Outcome) {
	if i, ok := m.at[o.Bid.Ino]; ok && o.What == prefetch.Cancelled {
		m.upTo = min(m.upTo, i)
	}
}
