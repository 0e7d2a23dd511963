package gate

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// greedy bids for 30 bytes twice.
type greedy struct{ refused int64 }

func (*greedy) Observe(*prefetch.Access)     {}
func (g *greedy) Outcome(o prefetch.Outcome) { g.refused += o.Bytes }

func (*greedy) Bid(_ fabric.Instant, dst []prefetch.Bid) []prefetch.Bid {
	return append(dst, prefetch.Bid{Len: 30}, prefetch.Bid{Len: 30})
}

func TestOneBudgetForAll(t *testing.T) {
	var first, second greedy
	g := New(100, &first, &second)
	want := []prefetch.Bid{{Len: 30}, {Len: 30}, {Len: 30, Model: 1}}
	if got := g.Step(&prefetch.Access{}, 10); !slices.Equal(got, want) || first.refused != 0 || second.refused != 30 {
		t.Errorf("admitted %+v, refused %d and %d bytes", got, first.refused, second.refused)
	}
	if got := g.Step(&prefetch.Access{}, 71); len(got) > 0 {
		t.Errorf("beyond the budget: %+v", got)
	}
}
