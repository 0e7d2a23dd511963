package inflight

import "time"

// packTimes separates the time that a store needs for a pack from the wait in its queue. A window that counted the queue would
// lengthen it. The zero value has measured nothing.
type packTimes struct {
	mean     time.Duration // a moving average, so that one quick or slow request hardly counts
	unloaded time.Duration // the least of that average since few requests were last in flight
}

// note takes the time of a request. If that is long although few were in flight, the store itself has become slower.
func (p *packTimes) note(took time.Duration, amongFew bool) {
	if p.unloaded == 0 {
		p.mean, p.unloaded = took, took
	}
	p.mean += (min(took, 4*p.mean) - p.mean) / smoothing
	if amongFew || p.mean < p.unloaded {
		p.unloaded = p.mean
	}
}
