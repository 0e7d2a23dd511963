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
