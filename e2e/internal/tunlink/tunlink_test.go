package tunlink

import (
	"testing"
	"time"
)

// A lane takes its time for every byte, and drops what its queue does not hold.
func TestLane(t *testing.T) {
	l := NewLane(Shape{Delay: 20 * time.Millisecond, Rate: 1_000_000, Queue: 10_000})
	now := time.Unix(0, 0)
	for i := range 10 {
		due, ok := l.admit(now, 1000)
		if want := now.Add(time.Duration(i+1)*time.Millisecond + 20*time.Millisecond); !ok || !due.Equal(want) {
			t.Fatalf("packet %d: due %v (%v), want %v", i, due.Sub(now), ok, want.Sub(now))
		}
	}
	if _, ok := l.admit(now, 1000); ok {
		t.Error("a full queue took a packet")
	}
	if _, ok := l.admit(now.Add(time.Millisecond), 1000); !ok {
		t.Error("a queue with room dropped a packet")
	}
}
