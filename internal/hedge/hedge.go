// Package hedge keeps one slow request from holding up its caller. A request that takes much longer than is usual, or is about
// to, is made a second time, and the first answer counts.
package hedge

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// leastDelay keeps the jitter of a fast store from causing hedges.
	leastDelay = 100 * time.Millisecond
	// Cost is how many requests pay for one hedge, so that a store that is slow for all gets few more.
	Cost = 20
	// maxCredit allows a burst of eight hedges.
	maxCredit = 8 * Cost
	// lagShare is the inverse of the share of its bytes that a request should have moved after half of the usual time.
	lagShare = 8
	// smallRequest is the size below which a request's time hardly depends on its bytes.
	smallRequest = 256 << 10
)

// Hedger knows how long requests of one kind usually take. The zero value is ready.
type Hedger struct {
	mu     sync.Mutex        // guards the fields below
	usual  [16]time.Duration // moving averages by sizeClass; 0 if unknown
	credit int

	seesProgress atomic.Bool // the bucket reports the progress of large requests
}

// sizeClass groups the sizes up to each power of two.
func sizeClass(size int) int { return min(bits.Len(uint(max(size-1, 0)/smallRequest)), 15) }

// earn counts a request towards the next hedge.
func (h *Hedger) earn() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.credit = min(h.credit+1, maxCredit)
}

// patience returns after what time a request should be hedged, given its progress so far. known is false until a request of
// about that size has ended.
func (h *Hedger) patience(size int, progress *partial.Progress) (limit time.Duration, known bool) {
	h.mu.Lock()
	usual := h.usual[sizeClass(size)]
	h.mu.Unlock()
	watchable := progress != nil && size >= lagShare*partial.Step && h.seesProgress.Load()
	if watchable && progress.Filled() < size/lagShare {
		return usual / 2, usual > 0
	}
	return 2 * usual, usual > 0
}

// awaitLate waits until a request is late, and reports false if ctx ends first. It looks again and again, because the requests
// of a first burst learn what is usual only from each other.
func (h *Hedger) awaitLate(ctx context.Context, began time.Time, size int, progress *partial.Progress) bool {
	for {
		age := time.Since(began)
		pause := max(leastDelay, age/4)
		if limit, known := h.patience(size, progress); known {
			pause = min(pause, limit-age)
		}
		if pause <= 0 {
			return true
		}
		if !retry.Sleep(ctx, pause) {
			return false
		}
	}
}

func (h *Hedger) note(size int, took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	usual := &h.usual[sizeClass(size)]
	if *usual == 0 {
		*usual = took
	}
	*usual += (min(took, 4**usual) - *usual) / 8
}

// spend pays for a hedge, and reports whether there was enough credit.
func (h *Hedger) spend() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.credit < Cost {
		return false
	}
	h.credit -= Cost
	return true
}

// awaitCredit pays for a hedge as soon as later requests have earned one. It reports false if ctx ends first.
func (h *Hedger) awaitCredit(ctx context.Context) bool {
	for !h.spend() {
		if !retry.Sleep(ctx, leastDelay) {
			return false
		}
	}
	return true
}

// Do calls first, and also second if that is slow. second reports whether it has succeeded. Both have returned when Do
// returns, so that their buffers are free. progress is that of first, or nil.
func (h *Hedger) Do(
	ctx context.Context, size int, progress *partial.Progress, first func(context.Context) error, second func(context.Context) bool,
) (secondWon bool, err error) {
	began := time.Now()
	h.earn()
	secondWon, err = race(ctx, leastDelay, first, func(ctx context.Context) bool {
		return h.awaitLate(ctx, began, size, progress) && h.awaitCredit(ctx) && second(ctx)
	})
	if err == nil {
		h.note(size, time.Since(began))
	}
	if progress.Filled() > 0 {
		h.seesProgress.Store(true)
	}
	return secondWon, err
}

// Read is Do for a request that fills a small buffer. The hedge has a buffer of its own.
func (h *Hedger) Read(ctx context.Context, dst []byte, read func(ctx context.Context, p []byte) error) error {
	var spare []byte
	first := func(ctx context.Context) error { return read(ctx, dst) }
	secondWon, err := h.Do(ctx, len(dst), nil, first, func(ctx context.Context) bool {
		spare = make([]byte, len(dst))
		return read(ctx, spare) == nil
	})
	if secondWon {
		copy(dst, spare)
	}
	return err
}

// race calls first at once and second after a delay. The end of first, or the success of second, cancels the other.
func race(
	ctx context.Context, delay time.Duration, first func(context.Context) error, second func(context.Context) bool,
) (secondWon bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	succeeded := make(chan bool, 1)
	timer := time.AfterFunc(delay, func() {
		ok := second(ctx)
		if ok {
			cancel()
		}
		succeeded <- ok
	})
	err = first(ctx)
	if timer.Stop() {
		return false, err
	}
	cancel()
	if <-succeeded {
		return true, nil
	}
	return false, err
}
