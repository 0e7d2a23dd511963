package spoke

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
)

// A partitioned node makes its callers wait, unless the portal or the protocol asks for an error after some time. That
// time counts from the end of the lease, not from the start of the call, because a long upload or a wait for another
// site is not a failure.

// Lapsed implements fabric.Portal.
func (p *portal) Lapsed() (age time.Duration, ok bool) {
	age = -p.s.parts.Meta.Contact().LeaseLeft
	return age, age >= 0
}

// Stale implements fabric.Portal.
func (p *portal) Stale() (age time.Duration, ok bool) {
	limit := p.current().StaleOK
	if limit <= 0 {
		return 0, false
	}
	age, ok = p.Lapsed()
	return age, ok && age < limit
}

// withFailAfter returns the context for one call, and a function to call when the call returns.
func (v *view) withFailAfter(ctx context.Context) (context.Context, func()) {
	limit := v.failAfter()
	if limit <= 0 {
		return ctx, func() {}
	}
	c := &failAfterContext{Context: ctx, p: v.p, limit: limit}
	return c, c.end
}

// failAfterContext is a context that ends a fixed time after the lease does. Renewals move its deadline.
type failAfterContext struct {
	context.Context
	p     *portal
	limit time.Duration

	start    sync.Once // creates the channels on first use; most calls never wait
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

// watchLease closes done when the parent ends or the limit has passed. It pauses before its first check, so that calls
// that need no hub can finish.
func (c *failAfterContext) watchLease(parent <-chan struct{}) {
	for !c.exceeded.Load() {
		select {
		case <-c.returned:
			return
		case <-parent:
			close(c.done)
			return
		case <-time.After(session.LeaseCheckEvery):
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

// fetchLimit returns how long a caller with a fail-after time waits for content, or 0 for no limit. The lease stays
// valid while only the bucket is down, so this is as long as the caller would wait at a partitioned site.
func (v *view) fetchLimit() time.Duration {
	if v.failAfter() <= 0 {
		return 0
	}
	return rights.DefaultLease + v.failAfter()
}

func (v *view) failAfter() time.Duration { return cmp.Or(v.p.policy.FailAfter, v.who.FailAfter) }

// UploadProgress implements fabric.UploadWatcher.
func (p *portal) UploadProgress() int64 { return p.s.parts.Uploads.Progress() }
