package wire

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// Transfers share links, so a read that a client waits for would crawl beside prefetches. A client therefore runs only
// a few transfers of the lower classes at once, and the hub sends no frame of a lower class while it is sending one of
// a higher class.

// slots limits a client's concurrent transfers of each class; 0 means no limit. Of uploads it counts only the small
// ones; uploadGate admits the others.
var slots = [storage.Classes]int{storage.ReadAhead: 512, storage.Upload: 8, storage.Prefetch: 16, storage.Scrub: 2}

// maxWaiting bounds the transfers of a class that wait.
const maxWaiting = 4096

// slotsFor is slots for a link that calls for so many connections. A transfer uses one connection, so the limits on fetching
// ahead grow from 16 connections on.
func slotsFor(c storage.Class, conns int) int {
	if isAhead(c) {
		return slots[c] * max(conns, 16) / 16
	}
	return slots[c]
}

// classLimiter admits a client's transfers of each class in the order of their arrival.
type classLimiter struct {
	conns func() int // for slotsFor

	mu      sync.Mutex // guards the fields below
	running [storage.Classes]int
	waiting [storage.Classes][]chan struct{} // each is closed when its transfer has a slot
}

// enter waits for a slot, which leave releases. It returns ErrUnavailable if too many transfers are waiting.
func (g *classLimiter) enter(ctx context.Context, c storage.Class) (leave func(), err error) {
	return g.enterWatched(ctx, c, func() {})
}

// enterWatched is enter, and calls queued first if it has to wait.
func (g *classLimiter) enterWatched(ctx context.Context, c storage.Class, queued func()) (leave func(), err error) {
	if slots[c] == 0 {
		return func() {}, nil
	}
	turn, full := make(chan struct{}), false
	g.update(c, func() {
		if full = len(g.waiting[c]) >= maxWaiting; !full {
			g.waiting[c] = append(g.waiting[c], turn)
		}
	})
	if full {
		return nil, fmt.Errorf("%w: too many transfers of class %v are waiting", storage.ErrUnavailable, c)
	}
	leave = func() { g.update(c, func() { g.running[c]-- }) }
	select {
	case <-turn:
		return leave, nil
	default:
		queued()
	}
	select {
	case <-turn:
		return leave, nil
	case <-ctx.Done():
	}
	g.update(c, func() {
		if i := slices.Index(g.waiting[c], turn); i >= 0 {
			g.waiting[c] = slices.Delete(g.waiting[c], i, i+1)
		} else {
			g.running[c]--
		}
	})
	return nil, ctx.Err()
}

// update makes a change, and admits the transfers of a class for which there are slots then.
func (g *classLimiter) update(c storage.Class, change func()) {
	limit := slotsFor(c, g.conns())
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	for len(g.waiting[c]) > 0 && g.running[c] < limit {
		close(g.waiting[c][0])
		g.waiting[c] = g.waiting[c][1:]
		g.running[c]++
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
	changed chan struct{} // closed after the next frame; nil unless a frame has had to wait
}

// pass waits until no frame of a higher class is being sent, for at most limit or until ctx ends.
func (t *sendOrder) pass(ctx context.Context, c storage.Class, limit time.Duration) {
	var timeout <-chan time.Time
	for {
		t.mu.Lock()
		higher := 0
		for _, n := range t.sending[:c] {
			higher += n
		}
		if higher == 0 || limit <= 0 {
			t.sending[c]++
			t.mu.Unlock()
			return
		}
		if t.changed == nil {
			t.changed = make(chan struct{})
		}
		changed := t.changed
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
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}
