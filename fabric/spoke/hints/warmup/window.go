package warmup

import (
	"cmp"
	"sync"
	"time"
)

const (
	minRequests, maxRequests = 16, 64
	// quickRequest is the time within which a request shows that the link has room for more. Requests beyond that would only
	// queue, in front of the prefetches of running jobs.
	quickRequest = 500 * time.Millisecond
)

// window runs as many of a job's requests at once as the link takes.
type window struct {
	mu             sync.Mutex // guards the fields below
	ended          sync.Cond  // signals the end of a request
	running, limit int
	err            error // the first
}

func newWindow() *window {
	w := &window{limit: minRequests}
	w.ended.L = &w.mu
	return w
}

// start waits for room, and runs a request in the background.
func (w *window) start(request func() (fetchedBytes int64, err error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.running >= w.limit {
		w.ended.Wait()
	}
	w.running++
	go func() {
		began := time.Now()
		fetched, err := request()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.running--
		w.limit = nextLimit(w.limit, fetched, time.Since(began))
		w.err = cmp.Or(w.err, err)
		w.ended.Broadcast()
	}()
}

// nextLimit takes a finished request. One whose chunks were mostly cached says nothing about the link.
func nextLimit(limit int, fetchedBytes int64, took time.Duration) int {
	switch {
	case took > quickRequest:
		return max(limit-1, minRequests)
	case fetchedBytes > groupBytes/2:
		return min(limit+1, maxRequests)
	}
	return limit
}

// wait returns the first error, once all requests have ended.
func (w *window) wait() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.running > 0 {
		w.ended.Wait()
	}
	return w.err
}
