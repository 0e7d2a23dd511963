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

func TestMergedWaitsKeepTheLargerShare(t *testing.T) {
	var earlier, later recentWaits
	start := fabric.Instant(time.Hour)
	earlier.add(start, time.Minute)
	later.add(start.Add(time.Second), time.Second)
	now := start.Add(10 * time.Second)
	for _, pair := range [][2]recentWaits{{earlier, later}, {later, earlier}, {{}, earlier}} {
		pair[0].merge(pair[1])
		if got, want := pair[0].at(now), earlier.at(now); math.Abs(got-want) > 1e-9 {
			t.Errorf("the share is %v, want %v", got, want)
		}
	}
}
