package wire

import (
	"fmt"
	"testing"
	"time"
)

// However many nodes call, a hub keeps and sends only the last few of the caller's own spoke.
func TestIntroductions(t *testing.T) {
	var in introductions
	now := time.Now()
	for i := range 1000 {
		if others := in.exchange("west", fmt.Sprint("n", i), fmt.Sprint("a", i), now); len(others) != min(i, maxIntroduced) {
			t.Fatalf("node %d got %v", i, others)
		}
	}
	for _, c := range []struct {
		spoke, node, addr string
		after             time.Duration
		want              string
	}{
		{"east", "n1", "b1", 0, "[]"},
		{"east", "n2", "b2", 0, "[b1]"},
		{"east", "n1", "b3", 0, "[b2]"}, // it has moved
		{"east", "n4", "b2", 0, "[b3]"}, // it has taken over an address
		{"east", "n5", "b5", introducedTime + 1, "[]"},
	} {
		if got := fmt.Sprint(in.exchange(c.spoke, c.node, c.addr, now.Add(c.after))); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
