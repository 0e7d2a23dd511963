package link

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestFetchesBeyondABurstArePaced(t *testing.T) {
	e, now := New(1<<30), fabric.Instant(0).Add(time.Second)
	e.Done(now, e.Sent(0, 1e9, true), 1e9, 0, 0)
	e.Sent(now, maxBurst, true)
	if e.Paced(now) {
		t.Error("paced within the burst")
	}
	f := e.Sent(now, 20e6, true)
	if !e.Paced(now.Add(9*time.Millisecond)) || e.Paced(now.Add(11*time.Millisecond)) {
		t.Error("want a pause of 10 ms after 20 MB more, at 1 GB/s")
	}
	e.Done(now, f, 0, 0, 0)
	if e.Paced(now) {
		t.Error("paced by a fetch that found all its bytes cached")
	}
}

func TestTheWindowStaysLargeNearTheHub(t *testing.T) {
	e := New(1 << 30)
	e.Done(fabric.Instant(0).Add(time.Millisecond), e.Sent(0, 1e6, true), 1e6, 0, 0)
	if got := e.Window(false); got < 49e6 || got > 51e6 {
		t.Errorf("the window is %d bytes at 1 GB/s and 1 ms", got)
	}
}

// roundsToFill returns after how many rounds the urgent window has reached a rate, and the window many rounds later, in
// tenths of what the path holds.
func roundsToFill(rate float64, rtt, store time.Duration) (rounds int, steady int64) {
	e, now := New(1<<40), fabric.Instant(0)
	full := int64(rate * (rtt + store).Seconds())
	for round := 1; round <= 20; round++ {
		bytes := min(e.Window(true), full)
		if bytes == full && rounds == 0 {
			rounds = round
		}
		f := e.Sent(now, bytes, true)
		now = now.Add(rtt + store)
		e.Done(now, f, bytes, 0, store)
	}
	return rounds, e.Window(true) * 10 / full
}

func TestTheWindowOpensFasterOnlyWhileTheStoreIsTheDelay(t *testing.T) {
	const ms = time.Millisecond
	slowStore, steady := roundsToFill(1e9, ms, 400*ms)
	longLink, _ := roundsToFill(1e9, 400*ms, ms)
	if slowStore != 4 || longLink != 6 {
		t.Errorf("%d rounds with a slow store, and %d on a long link", slowStore, longLink)
	}
	if steady < 24 || steady > 25 {
		t.Errorf("at a steady rate, the window is %d tenths of what the path holds", steady)
	}
}
