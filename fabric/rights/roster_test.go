package rights

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestRosterAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{2, maxScanned, 5 * maxScanned} {
		sessions := make([]session, size)
		var r roster[*holder]
		model := map[*session]*holder{}
		for range 2000 {
			s := &sessions[random.IntN(size)]
			if model[s] == nil && random.IntN(3) > 0 {
				model[s] = &holder{s: s}
				r.add(model[s])
			} else {
				delete(model, s)
				r.remove(s)
			}
			for at := range sessions {
				if s := &sessions[at]; r.of(s) != model[s] || len(r.all) != len(model) {
					t.Fatalf("%d sessions: session %d has %p of %d items, want %p of %d", size, at, r.of(s), len(r.all), model[s], len(model))
				}
			}
		}
	}
}

func nodeID(n int) fabric.SessionID { return fabric.SessionID{byte(n >> 8), byte(n)} }

// crowded returns a table in which the nodes 1 to nodes hold a right on inode 7, and node 0 holds nothing.
func crowded(cfg Config, nodes int, right Right) *Table {
	table := NewTable(cfg)
	table.Step(0, Led{Term: 1}, nil)
	for n := range nodes + 1 {
		table.Step(0, Opened{nodeID(n), 1}, nil)
		if n > 0 {
			table.Step(0, Wanted{ID: 1, Session: nodeID(n), Epoch: 1, Want: Want{Ino: 7, Right: right}}, nil)
		}
	}
	return table
}

func TestChangeWaitsForEachOfManyHolders(t *testing.T) {
	const nodes = 200
	for name, c := range map[string]struct {
		spanFrom int
		right    Right
		names    []string
		ack      Ack
	}{
		"recalls":       {0, R, nil, Ack{Ino: 7, Seq: 1<<32 | 1}},
		"ranges":        {1, R, nil, Ack{Ino: 7, Seq: 1<<32 | 1}},
		"invalidations": {0, D, []string{"a"}, Ack{Ino: 7, Seq: 1<<32 | 1, Change: 2, Kept: D}},
	} {
		t.Run(name, func(t *testing.T) {
			table := crowded(Config{SpanFrom: c.spanFrom}, nodes, c.right)
			asked := table.Step(0, Changing{2, nodeID(0), 1, []Intent{{Ino: 7, Names: c.names}}}, nil)
			if len(asked) != nodes+1 {
				t.Fatalf("%d effects, want a message to each of %d nodes and a WaitingEffect", len(asked), nodes)
			}
			for answered, n := range rand.New(rand.NewPCG(3, 4)).Perm(nodes) {
				var want []Effect
				if answered == nodes-1 {
					want = []Effect{Proceed{ID: 2}}
				}
				if got := table.Step(0, Acked{nodeID(n + 1), 1, c.ack}, nil); !reflect.DeepEqual(got, want) {
					t.Fatalf("after %d acks: %+v, want %+v", answered+1, got, want)
				}
			}
			table.assertCounts()
		})
	}
}

// BenchmarkGrant grants and releases R on a file that other nodes hold. The time must not grow with their number.
func BenchmarkGrant(b *testing.B) {
	for _, spanFrom := range []int{0, 1} {
		for _, nodes := range []int{10, 100, 1000, 10_000} {
			b.Run(fmt.Sprintf("ranges=%t/nodes=%d", spanFrom == 1, nodes), func(b *testing.B) {
				table := crowded(Config{SpanFrom: spanFrom}, nodes, R)
				var out []Effect
				for b.Loop() {
					out = table.Step(0, Wanted{ID: 1, Session: nodeID(0), Epoch: 1, Want: Want{Ino: 7, Right: R}}, out[:0])
					out = table.Step(0, Released{nodeID(0), 1, out[0].(GrantEffect).Grant}, out[:0])
				}
			})
		}
	}
}

// BenchmarkChangeOfACachedDirectory creates a name in a directory that other nodes hold. The time per holder must not
// grow with their number.
func BenchmarkChangeOfACachedDirectory(b *testing.B) {
	for _, nodes := range []int{10, 100, 1000} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			table := crowded(Config{}, nodes, D)
			var out []Effect
			for b.Loop() {
				out = table.Step(0, Changing{2, nodeID(0), 1, []Intent{{Ino: 7, Names: []string{"a"}}}}, out[:0])
				for n := range nodes {
					out = table.Step(0, Acked{nodeID(n + 1), 1, Ack{Ino: 7, Seq: 1<<32 | 1, Change: 2, Kept: D}}, out[:0])
				}
				out = table.Step(0, Applied{ID: 2}, out[:0])
				table.unanswered = nil
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*nodes), "ns/holder")
		})
	}
}
