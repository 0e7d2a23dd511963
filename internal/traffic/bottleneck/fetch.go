package bottleneck

import (
	"context"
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

type fetchKey struct{}

// Begin returns a context that carries a new Fetch.
func Begin(ctx context.Context) (context.Context, *Fetch) {
	f := &Fetch{}
	f.bucketWait, _ = ctx.Value(bucketWaitKey{}).(*BucketWait)
	if f.bucketWait != nil {
		f.bucketWait.begin()
	}
	return context.WithValue(ctx, fetchKey{}, f), f
}

// End reports the fetch to the BucketWait of its context, if that has one.
func (f *Fetch) End() {
	if f.bucketWait != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.bucketWait.end(f.spent[Bucket])
	}
}

// FetchOf returns the Fetch that ctx carries, or nil.
func FetchOf(ctx context.Context) *Fetch {
	f, _ := ctx.Value(fetchKey{}).(*Fetch)
	return f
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
