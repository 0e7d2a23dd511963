package planner

import (
	"math"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestRecentWaitsCountOverlapsOnceAndFade(t *testing.T) {
	var w recentWaits
	var now fabric.Instant
	for range 300 {
		now = now.Add(time.Second)
		for range 8 { // readers
			w.add(now, 700*time.Millisecond)
		}
	}
	if got := w.at(now); math.Abs(got-0.7) > 0.01 {
		t.Errorf("a job that waits 70 %% of the time has %v", got)
	}
	if got := w.at(now.Add(2 * time.Minute)); got > 0.02 {
		t.Errorf("two minutes later it has %v", got)
	}
}
