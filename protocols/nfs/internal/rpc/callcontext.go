package rpc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/internal/socket"
	"github.com/spokefs/spokefs/protocols/internal/conns"
)

// CallContext ends with its call, with the connection, or after Config.Stuck. Code asks for Done in order to wait, so only
// then does it start a timer and free the connection's reader. A call that is answered from the cache pays for neither.
type CallContext struct {
	conn  *Conn
	began time.Time
	// abandoned means that the file system was told that the client may have gone.
	abandoned atomic.Bool

	mu       sync.Mutex      // guards what follows
	timed    context.Context // nil until it is needed
	cancel   context.CancelFunc
	finished bool
}

// MayWait lets the connection's other calls go on. c may be nil.
func (c *CallContext) MayWait() {
	if c != nil {
		c.conn.inline.handOver(c)
	}
}

// Deadline implements context.Context.
func (c *CallContext) Deadline() (time.Time, bool) { return c.began.Add(c.conn.s.cfg.Stuck), true }

// Done implements context.Context.
func (c *CallContext) Done() <-chan struct{} {
	c.MayWait()
	return c.underlying(true).Done()
}

// Err implements context.Context.
func (c *CallContext) Err() error {
	return c.underlying(time.Since(c.began) >= c.conn.s.cfg.Stuck).Err()
}

// Value implements context.Context.
func (c *CallContext) Value(key any) any {
	if key == (caller.WaitingKey{}) {
		return caller.Waiting(c.waiting)
	}
	if key == (caller.ClientKey{}) {
		return &c.conn.from
	}
	return c.underlying(false).Value(key)
}

// waiting is the call's caller.Waiting.
func (c *CallContext) waiting(within time.Duration) bool {
	if c.conn.Ctx.Err() != nil || !conns.Waiting(socket.Below(c.conn.Net), c.began)(within) {
		c.abandoned.Store(true)
	}
	return !c.abandoned.Load()
}

// underlying returns the connection's context for as long as that gives the same answers.
func (c *CallContext) underlying(needDeadline bool) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timed != nil {
		return c.timed
	}
	if !needDeadline && !c.finished {
		return c.conn.Ctx
	}
	deadline, _ := c.Deadline()
	c.timed, c.cancel = context.WithDeadline(c.conn.Ctx, deadline)
	if c.finished {
		c.cancel()
	}
	return c.timed
}

// finish cancels the context.
func (c *CallContext) finish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finished = true
	if c.cancel != nil {
		c.cancel()
	}
}
