package bottleneck

import (
	"context"
	"sync"
	"time"
)

// BucketWait finds the longest that any of several fetches has waited for the bucket. The zero value is ready.
type BucketWait struct {
	mu      sync.Mutex // guards the fields below
	longest time.Duration
	running int
	idle    chan struct{} // closed while no fetch is running; nil before the first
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
