package bottleneck

import (
	"context"
	"sync"
	"time"
)

// BucketWait finds the longest that any of several fetches has waited for the bucket.
type BucketWait struct {
	mu      sync.Mutex // guards the fields below
	longest time.Duration
	running int
	idle    chan struct{} // closed while no fetch is running; nil before the first
}

type bucketWaitKey struct{}

// WatchBucket returns a context whose fetches report to a new BucketWait. Each of them must call Fetch.End.
func WatchBucket(ctx context.Context) (context.Context, *BucketWait) {
	w := &BucketWait{}
	return context.WithValue(ctx, bucketWaitKey{}, w), w
}

// InheritWatch returns ctx with the BucketWait of cause, if that has one.
func InheritWatch(ctx, cause context.Context) context.Context {
	if w := cause.Value(bucketWaitKey{}); w != nil {
		return context.WithValue(ctx, bucketWaitKey{}, w)
	}
	return ctx
}

func (w *BucketWait) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == 0 {
		w.idle = make(chan struct{})
	}
	w.running++
}

func (w *BucketWait) end(waited time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longest = max(w.longest, waited)
	w.running--
	if w.running == 0 {
		close(w.idle)
	}
}

// Longest returns the result once the running fetches or ctx have ended. The hub tells a fetch's times just after its last blob.
func (w *BucketWait) Longest(ctx context.Context) time.Duration {
	w.mu.Lock()
	idle := w.idle
	w.mu.Unlock()
	if idle != nil {
		select {
		case <-idle:
		case <-ctx.Done():
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.longest
}
