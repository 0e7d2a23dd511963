package warmup

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestsFollowTheLink(t *testing.T) {
	const rtt, requests = 60 * time.Millisecond, 2000
	for _, c := range []struct {
		link, least float64 // bytes per second
		limit       int
	}{{32e6, 31e6, minRequests}, {1.25e9, 1.15e9, maxRequests}, {12.5e9, 2e9, maxRequests}} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var free time.Duration // when the link has sent all earlier replies
			w, began := newWindow(), time.Now()
			for range requests {
				w.start(func() (int64, error) {
					mu.Lock()
					free = max(free, time.Since(began)) + time.Duration(groupBytes/c.link*float64(time.Second))
					due := began.Add(free + rtt)
					mu.Unlock()
					time.Sleep(time.Until(due))
					return groupBytes, nil
				})
			}
			err := w.wait()
			if rate := requests * groupBytes / time.Since(began).Seconds(); err != nil || rate < c.least || w.limit != c.limit {
				t.Errorf("%+v: %g bytes a second with %d requests at once: %v", c, rate, w.limit, err)
			}
		})
	}
}
