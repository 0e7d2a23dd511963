package wire

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// Transfers share links, so a read that a client waits for would crawl beside prefetches. A client therefore runs only
// a few transfers of the lower classes at once, and the hub sends no frame of a lower class while it is sending one of
// a higher class.

// slots limits a client's concurrent transfers of each class; 0 means no limit. Of uploads it counts only the small
// ones; uploadGate admits the others.
var slots = [storage.Classes]int{storage.ReadAhead: 256, storage.Upload: 8, storage.Prefetch: 16, storage.Scrub: 2}

// maxWaiting bounds the transfers of a class that wait.
const maxWaiting = 4096

// classLimiter holds a client's semaphore for each class.
type classLimiter [storage.Classes]struct {
	slot chan struct{} // nil if there is no limit
	want atomic.Int64  // in progress and waiting
}

// newClassLimiter returns the limiter of a client that is configured for conns connections, or 0 by default. The limits
// on fetching ahead grow from 16 connections on.
func newClassLimiter(conns int) *classLimiter {
	g := &classLimiter{}
	for c, n := range slots {
		if isAhead(storage.Class(c)) {
			n = max(n, n*conns/16)
		}
		if n > 0 {
			g[c].slot = make(chan struct{}, n)
		}
	}
	return g
}

// enter waits for a slot, which leave releases. It returns ErrUnavailable if too many transfers are waiting.
func (g *classLimiter) enter(ctx context.Context, c storage.Class) (leave func(), err error) {
	return g.enterWatched(ctx, c, func() {})
}

// enterWatched is enter, and calls queued first if it has to wait.
func (g *classLimiter) enterWatched(ctx context.Context, c storage.Class, queued func()) (leave func(), err error) {
	gate := &g[c]
	if gate.slot == nil {
		return func() {}, nil
	}
	if gate.want.Add(1) > int64(cap(gate.slot))+maxWaiting {
		gate.want.Add(-1)
		return nil, fmt.Errorf("%w: too many transfers of class %v are waiting", storage.ErrUnavailable, c)
	}
	leave = func() {
		<-gate.slot
		gate.want.Add(-1)
	}
	select {
	case gate.slot <- struct{}{}:
		return leave, nil
	default:
		queued()
	}
	select {
	case gate.slot <- struct{}{}:
		return leave, nil
	case <-ctx.Done():
		gate.want.Add(-1)
		return nil, ctx.Err()
	}
}

// maxClassWait is the longest that a frame waits for higher classes, so that a stuck reader cannot block the others.
const maxClassWait = time.Second

// maxAheadWait is how long all frames of a read-ahead or prefetch transfer wait together. A reader may have come to
// wait for that transfer meanwhile, and the hub cannot tell.
const maxAheadWait = 50 * time.Millisecond

// sendOrder orders the frames that the hub sends to a session by class.
type sendOrder struct {
	mu      sync.Mutex // guards the fields below
	sending [storage.Classes]int
	changed chan struct{} // closed and replaced after each frame
}

func newSendOrder() *sendOrder { return &sendOrder{changed: make(chan struct{})} }

// pass waits until no frame of a higher class is being sent, for at most limit or until ctx ends.
func (t *sendOrder) pass(ctx context.Context, c storage.Class, limit time.Duration) {
	var timeout <-chan time.Time
	for {
		t.mu.Lock()
		higher, changed := 0, t.changed
		for _, n := range t.sending[:c] {
			higher += n
		}
		if higher == 0 || limit <= 0 {
			t.sending[c]++
			t.mu.Unlock()
			return
		}
		t.mu.Unlock()
		if timeout == nil {
			timer := time.NewTimer(limit)
			defer timer.Stop()
			timeout = timer.C
		}
		select {
		case <-changed:
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		t.mu.Lock()
		t.sending[c]++
		t.mu.Unlock()
		return
	}
}

// sent records that a frame that passed has been sent or has failed.
func (t *sendOrder) sent(c storage.Class) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sending[c]--
	close(t.changed)
	t.changed = make(chan struct{})
}
