package dirtotals

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// After a count, a Counter rests this many times as long as it took, which leaves 95 % of a core to others.
	restFactor = 19
	minRest    = time.Second
	// idleLimit is how long a Counter goes on without being asked. A hub whose totals nobody reads does not count.
	idleLimit = 24 * time.Hour
)

// Counter keeps a Count up to date.
type Counter struct {
	asked  chan struct{}
	latest atomic.Pointer[dated]
}

type dated struct {
	count *Count
	at    time.Time
}

// NewCounter returns a Counter, which needs Run.
func NewCounter() *Counter { return &Counter{asked: make(chan struct{}, 1)} }

// Latest returns the last count and a time at which it was true. It returns nil until the first has finished, which
// the first call starts.
func (c *Counter) Latest() (*Count, time.Time) {
	select {
	case c.asked <- struct{}{}:
	default:
	}
	if d := c.latest.Load(); d != nil {
		return d.count, d.at
	}
	return nil, time.Time{}
}

// Run counts until ctx ends.
func (c *Counter) Run(ctx context.Context, r Replica) {
	for {
		select {
		case <-c.asked:
			c.countWhileAsked(ctx, r)
			c.latest.Store(nil)
		case <-ctx.Done():
			return
		}
	}
}

func (c *Counter) countWhileAsked(ctx context.Context, r Replica) {
	var count *Count
	var counted namespace.Revision
	for asked := time.Now(); time.Since(asked) < idleLimit; {
		began := time.Now()
		v, done := r.View()
		revision := namespace.CurrentRevision(v)
		done()
		if count == nil || revision != counted {
			var err error
			if count, err = Take(ctx, r); err != nil {
				return
			}
			counted = revision
		}
		c.latest.Store(&dated{count, began})
		if !retry.Sleep(ctx, max(minRest, restFactor*time.Since(began))) {
			return
		}
		select {
		case <-c.asked:
			asked = time.Now()
		default:
		}
	}
}
