package bottleneck

import (
	"sync"
	"time"
)

// Fetch gathers what the layers on a fetch's way know about its time. The methods of a nil Fetch do nothing.
type Fetch struct {
	bucketWait *BucketWait // may be nil

	mu    sync.Mutex // guards the fields below
	spent Times
	rest  Part
}

// Begin returns a new Fetch. If bucketWait is not nil, the Fetch reports to it, and End must follow.
func Begin(bucketWait *BucketWait) *Fetch {
	if bucketWait != nil {
		bucketWait.begin()
	}
	return &Fetch{bucketWait: bucketWait}
}

// End reports the fetch to its BucketWait, if it has one.
func (f *Fetch) End() {
	if f.bucketWait != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.bucketWait.end(f.spent[Bucket])
	}
}

// Add records a wait for a part.
func (f *Fetch) Add(p Part, d time.Duration) {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.spent[p] += max(d, 0)
	}
}

// SetRest names the part that gets the time that nobody has recorded. By default that is the hub.
func (f *Fetch) SetRest(p Part) {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.rest = p
	}
}

// Split divides the whole time of a fetch, which must not be nil. Waits that overlap shrink in proportion.
func (f *Fetch) Split(whole time.Duration) Times {
	f.mu.Lock()
	defer f.mu.Unlock()
	t, known := f.spent, f.spent.sum()
	if known <= whole {
		t[f.rest] += whole - known
		return t
	}
	for p := range t {
		t[p] = time.Duration(float64(t[p]) * float64(whole) / float64(known))
	}
	return t
}
