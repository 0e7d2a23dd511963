package listing

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const files, ahead = 1000, 16

func listed() *Model {
	m := New(ahead, files)
	for ino := range fabric.Ino(files) {
		m.Observe(&prefetch.Access{Op: prefetch.List, Ino: ino, Size: 2 * Head})
	}
	return m
}

func open(m *Model, ino fabric.Ino) []prefetch.Bid {
	m.Observe(&prefetch.Access{Op: prefetch.Open, Ino: ino})
	return m.Bid(0, nil)
}

// But for the first, each file of a walk is bid for once before it is opened, though some bids are refused.
func TestWalk(t *testing.T) {
	m, fetched := listed(), map[fabric.Ino]int64{}
	for ino := range fabric.Ino(files) {
		if ino >= minRun && fetched[ino] != Head {
			t.Fatalf("%d bytes of file %d were bid for", fetched[ino], ino)
		}
		for _, b := range open(m, ino) {
			if ino%5 == 0 {
				m.Outcome(prefetch.Outcome{Bid: b, What: prefetch.Cancelled})
			} else {
				fetched[b.Ino] += b.Len
			}
		}
	}
}

func TestOpensHereAndThere(t *testing.T) {
	m := listed()
	for i := range fabric.Ino(100) {
		if bids := open(m, i*337%files); len(bids) > 0 {
			t.Fatalf("open %d: %+v", i, bids)
		}
	}
}
