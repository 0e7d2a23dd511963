package spoke

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/rights"
)

// A node that is cut off makes its callers wait (1.6), unless the portal or the protocol wants an error. That is
// counted from the end of the lease and not from the call: a long upload, or a wait for another site, is no fault.

// Lapsed implements fabric.Portal.
func (p *portal) Lapsed() (age time.Duration, ok bool) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	age = p.s.deps.Boot().Sub(p.s.sess.rights.Until())
	return age, age >= 0
}

// withFailAfter gives the context of one call, and what to call when it returns.
func (v *view) withFailAfter(ctx context.Context) (context.Context, func()) {
	limit := v.failAfter()
	if limit <= 0 {
		return ctx, func() {}
	}
	c := &failAfterContext{Context: ctx, p: v.p, limit: limit}
	return c, c.end
}

// failAfterContext is a context whose deadline is a time after the end of the lease, wherever renewals move that.
type failAfterContext struct {
	context.Context
	p     *portal
	limit time.Duration

	start    sync.Once // makes the two below, if somebody waits: most calls never do
	done     chan struct{}
	returned chan struct{}
	exceeded atomic.Bool
}

// Done implements context.Context.
func (c *failAfterContext) Done() <-chan struct{} {
	c.start.Do(func() {
		c.done, c.returned = make(chan struct{}), make(chan struct{})
		go c.watchLease(c.Context.Done())
	})
	return c.done
}

// watchLease looks after a first pause, which is for what can be answered without the hub.
func (c *failAfterContext) watchLease(parent <-chan struct{}) {
	for !c.exceeded.Load() {
		select {
		case <-c.returned:
			return
		case <-parent:
			close(c.done)
			return
		case <-time.After(leaseCheckEvery):
			age, _ := c.p.Lapsed()
			c.exceeded.Store(age >= c.limit)
		}
	}
	close(c.done)
}

// Err implements context.Context.
func (c *failAfterContext) Err() error {
	if c.exceeded.Load() {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

func (c *failAfterContext) end() {
	c.start.Do(func() {})
	if c.returned != nil {
		close(c.returned)
	}
}

// fetchLimit is the limit of refetch for a caller who wants an error in the end. The lease goes on while the bucket
// alone is away, so it is as long as the caller would wait at a site that is cut off.
func (v *view) fetchLimit() time.Duration {
	if v.failAfter() <= 0 {
		return 0
	}
	return rights.DefaultLease + v.failAfter()
}

func (v *view) failAfter() time.Duration { return cmp.Or(v.p.policy.FailAfter, v.who.FailAfter) }
