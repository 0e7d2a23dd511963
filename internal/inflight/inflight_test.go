package inflight

import (
	"testing"
	"time"
)

const request = 16 << 20

// run sends rounds of requests, each as large as the window, and returns how many the last one had.
func run(p *Path, rounds int, storeTime func(requests int) time.Duration) (requests int) {
	var now time.Duration
	for range rounds {
		requests = min(max(int(p.Window(2, 0)/request), 1), 1000)
		t, took := p.Begin(now), storeTime(requests)
		now += took
		for range requests {
			p.End(now, t, Outcome{Bytes: request, StoreTime: took, Limited: true})
		}
	}
	return requests
}

func TestTheWindowDoublesHoweverSlowEachRequestIs(t *testing.T) {
	for _, took := range []time.Duration{30 * time.Millisecond, 400 * time.Millisecond, 6 * time.Second} {
		if got := run(&Path{}, 8, func(int) time.Duration { return took }); got < 100 {
			t.Errorf("with %v for each request, the eighth round has %d", took, got)
		}
	}
}

func TestASaturatedStoreGetsABoundedQueue(t *testing.T) {
	const perSecond = 10
	saturated := func(requests int) time.Duration {
		return max(time.Duration(requests)*time.Second/perSecond, 400*time.Millisecond)
	}
	if got := run(&Path{}, 50, saturated); got < perSecond || got > 3*perSecond {
		t.Errorf("%d requests are in flight to a store that answers %d a second", got, perSecond)
	}
}

func TestOneStalledRequestHardlyCounts(t *testing.T) {
	var p Path
	run(&p, 5, func(int) time.Duration { return 400 * time.Millisecond })
	p.End(time.Hour, p.Begin(0), Outcome{Bytes: request, StoreTime: time.Hour})
	if got := p.StoreTime(); got > 700*time.Millisecond {
		t.Errorf("the store's time is %v", got)
	}
}
