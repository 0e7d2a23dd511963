package pack

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/base/bufpool"
	"github.com/spokefs/spokefs/internal/base/partial"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/storage"
)

// This file makes a Store's requests to the bucket. It backs off while the store throttles. Otherwise it hedges: a request
// that takes much longer than is usual, or is about to, is made a second time, and the first answer counts.

// getObject fills dst from a pack.
func (s *Store) getObject(ctx context.Context, c storage.Class, key string, off int64, dst []byte) error {
	return s.getGate.Do(ctx, int(c), func(ctx context.Context) error {
		if c == storage.Scrub || s.getGate.Limited() {
			return s.deps.Bucket.Get(ctx, key, off, dst)
		}
		return s.getHedged(ctx, key, off, dst)
	})
}

// getHedged is getObject with a hedge, which asks only for the bytes that have not arrived.
func (s *Store) getHedged(ctx context.Context, key string, off int64, dst []byte) error {
	share, progress := s.reading[storage.Demand], partial.Of(ctx, dst)
	var rest *[]byte // for the end of dst
	first := func(ctx context.Context) error { return s.deps.Bucket.Get(ctx, key, off, dst) }
	second := func(ctx context.Context) bool {
		from := progress.Filled()
		if !share.TryTake(int64(len(dst) - from)) {
			return false
		}
		rest = bufpool.Get(len(dst) - from)
		return s.deps.Bucket.Get(ctx, key, off+int64(from), *rest) == nil
	}
	secondWon, err := s.gets.do(ctx, len(dst), progress, first, second)
	if secondWon {
		missing := dst[progress.Filled():]
		copy(missing, (*rest)[len(*rest)-len(missing):])
	}
	if rest != nil {
		share.Give(int64(len(*rest)))
		bufpool.Put(rest)
	}
	return err
}

// putObject stores a pack. A bucket accepts the same bytes under the same key twice.
func (s *Store) putObject(ctx context.Context, key string, body []byte) error {
	put := func(ctx context.Context) error { return s.deps.Bucket.Put(ctx, key, body) }
	return s.putGate.Do(ctx, 0, func(ctx context.Context) error {
		if s.putGate.Limited() {
			return put(ctx)
		}
		_, err := s.puts.do(ctx, len(body), nil, put, func(ctx context.Context) bool { return put(ctx) == nil })
		return err
	})
}

const (
	// leastHedgeDelay keeps the jitter of a fast store from causing hedges.
	leastHedgeDelay = 100 * time.Millisecond
	// hedgeCost is how many requests pay for one hedge, so that a store that is slow for all gets few more.
	hedgeCost = 20
	// maxHedgeCredit allows a burst of eight hedges.
	maxHedgeCredit = 8 * hedgeCost
	// lagShare is the inverse of the share of its bytes that a request should have moved after half of the usual time.
	lagShare = 8
	// smallRequest is the size below which a request's time hardly depends on its bytes.
	smallRequest = 256 << 10
)

// hedger knows how long requests of one kind usually take. The zero value is ready.
type hedger struct {
	mu     sync.Mutex        // guards the fields below
	usual  [16]time.Duration // moving averages by sizeClass; 0 if unknown
	credit int

	seesProgress atomic.Bool // the bucket reports the progress of large requests
}

// sizeClass groups the sizes up to each power of two.
func sizeClass(size int) int { return min(bits.Len(uint(max(size-1, 0)/smallRequest)), 15) }

// delay returns after what time a request should be hedged, or 0 if that is not known.
func (h *hedger) delay(size int) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.credit = min(h.credit+1, maxHedgeCredit)
	usual := h.usual[sizeClass(size)]
	if usual == 0 {
		return 0
	}
	return max(2*usual, leastHedgeDelay)
}

func (h *hedger) note(size int, took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	usual := &h.usual[sizeClass(size)]
	if *usual == 0 {
		*usual = took
	}
	*usual += (min(took, 4**usual) - *usual) / 8
}

// spend pays for a hedge, and reports whether there was enough credit.
func (h *hedger) spend() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.credit < hedgeCost {
		return false
	}
	h.credit -= hedgeCost
	return true
}

// do calls first, and also second if that is slow. second reports whether it has succeeded. Both have returned when do
// returns, so that their buffers are free. progress is that of first, or nil.
func (h *hedger) do(
	ctx context.Context, size int, progress *partial.Progress, first func(context.Context) error, second func(context.Context) bool,
) (secondWon bool, err error) {
	began, late := time.Now(), h.delay(size)
	// After half of the usual time, a request that has hardly begun will be late.
	early := late
	if progress != nil && size >= lagShare*partial.Step && h.seesProgress.Load() {
		early = max(late/4, leastHedgeDelay)
	}
	hedge := func(ctx context.Context) bool {
		if onCourse := progress.Filled() >= size/lagShare; onCourse && !retry.Sleep(ctx, late-early) {
			return false
		}
		return h.spend() && second(ctx)
	}
	if late == 0 {
		err = first(ctx)
	} else {
		secondWon, err = race(ctx, early, first, hedge)
	}
	if err == nil {
		h.note(size, time.Since(began))
	}
	if progress.Filled() > 0 {
		h.seesProgress.Store(true)
	}
	return secondWon, err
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
