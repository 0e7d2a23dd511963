package spoke

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
)

// A node that is cut off makes its callers wait (1.6), unless the portal or the protocol wants an error. That is
// counted from the end of the lease and not from the call: a long upload, or a wait for another site, is no fault.

// Lapsed implements fabric.Portal.
func (p *portal) Lapsed() (age time.Duration, ok bool) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	age = p.s.deps.Boot().Sub(p.s.sess.held.Until())
	return age, age >= 0
}

// bounded gives the context of one call, and what to call when it returns.
func (v *view) bounded(ctx context.Context) (context.Context, func()) {
	limit := v.failAfter()
	if limit <= 0 {
		return ctx, func() {}
	}
	c := &cutoff{Context: ctx, p: v.p, limit: limit}
	return c, c.end
}

// cutoff is a context whose deadline is a time after the end of the lease, wherever renewals move that.
type cutoff struct {
	context.Context
	p     *portal
	limit time.Duration

	watch    sync.Once // makes the two below, if somebody waits: most calls never do
	done     chan struct{}
	returned chan struct{}
	exceeded atomic.Bool
}

// Done implements context.Context.
func (c *cutoff) Done() <-chan struct{} {
	c.watch.Do(func() {
		c.done, c.returned = make(chan struct{}), make(chan struct{})
		go c.await(c.Context.Done())
	})
	return c.done
}

// await looks after a first pause, which is for what can be answered without the hub.
func (c *cutoff) await(parent <-chan struct{}) {
	for !c.exceeded.Load() {
		select {
		case <-c.returned:
			return
		case <-parent:
			close(c.done)
			return
		case <-time.After(ageEvery):
			age, _ := c.p.Lapsed()
			c.exceeded.Store(age >= c.limit)
		}
	}
	close(c.done)
}

// Err implements context.Context.
func (c *cutoff) Err() error {
	if c.exceeded.Load() {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

func (c *cutoff) end() {
	c.watch.Do(func() {})
	if c.returned != nil {
		close(c.returned)
	}
}

// refetch makes a call again while the content that it needs cannot be fetched for the moment: the hub changes its
// leader or is cut off, its bucket is away, or the session was lost under the fetch. It gives up when ctx ends,
// or after limit unless that is 0.
func (s *Spoke) refetch(ctx context.Context, limit time.Duration, call func() error) error {
	var pause, waited time.Duration
	for {
		err := call()
		passes := errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrDenied) && lost(err)
		if !passes || s.ctx.Err() != nil || limit > 0 && waited >= limit {
			return err
		}
		waited += max(pause, retryPause)
		if !backoff(ctx, &pause) {
			return ended(ctx)
		}
	}
}

// patience is the limit of refetch for a caller who wants an error in the end. The lease goes on while the bucket
// alone is away, so it is as long as the caller would wait at a site that is cut off.
func (v *view) patience() time.Duration {
	if v.failAfter() <= 0 {
		return 0
	}
	return rights.DefaultLease + v.failAfter()
}

func (v *view) failAfter() time.Duration { return cmp.Or(v.p.policy.FailAfter, v.who.FailAfter) }
