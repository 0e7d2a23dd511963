package direct

import "time"

// After maxFailures in a row, transfers go through the hub for a while. The pause doubles while the bucket keeps failing.
const (
	maxFailures  = 3
	firstPause   = 5 * time.Second
	longestPause = 5 * time.Minute
	// pausePerWait makes a pause so many times as long as the failed transfer, since a client waits for the next try too.
	pausePerWait = 10
)

// pause decides when the bucket is tried. The zero value allows every fetch.
type pause struct {
	length   time.Duration // of the current pause; 0 while the bucket works
	until    time.Time
	failed   time.Time // of the last failure that counted
	failures int       // since the last success
}

// allows reports whether a fetch may begin. After a pause it allows one, so that only that one waits for a bucket that
// is still unreachable.
func (p *pause) allows(now time.Time) bool {
	if p.length == 0 {
		return true
	}
	if now.Before(p.until) {
		return false
	}
	p.until = now.Add(p.length)
	return true
}

// fail records a failure, and reports whether it begins a pause. Fetches that were in flight together count once. A
// costly failure is not worth a second try.
func (p *pause) fail(began, now time.Time, costly bool) bool {
	if began.Before(p.failed) && (p.length > 0 || !costly) {
		return false
	}
	p.failed = now
	p.failures++
	if p.length == 0 && p.failures < maxFailures && !costly {
		return false
	}
	p.length = min(max(2*p.length, firstPause, pausePerWait*now.Sub(began)), longestPause)
	p.until = now.Add(p.length)
	return true
}

// succeed records a success, and reports whether the last failure is now past.
func (p *pause) succeed(began time.Time) bool {
	if p.length > 0 && !began.After(p.failed) {
		return false
	}
	p.length = 0
	p.failures = 0
	return began.Sub(p.failed) >= firstPause
}

// active reports whether the bucket counts as failing. A node that has long had nothing to fetch cannot tell.
func (p *pause) active(now time.Time) bool { return p.length > 0 && now.Sub(p.until) < longestPause }
