package env

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/internal/retry"
)

// Monitor is a mutex under which callers can wait for a condition.
type Monitor struct {
	sync.Mutex
	changed chan struct{} // closed by Broadcast; nil while nobody waits
}

// Await returns once done reports true, and checks that after each Broadcast. The caller holds the mutex, which is released
// during the wait. The wait fails when ctx or the spoke ends.
func (m *Monitor) Await(ctx context.Context, e *Env, done func() bool) error {
	for !done() {
		if err := m.Wait(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// Wait is one turn of Await, for a caller that acts between its checks.
func (m *Monitor) Wait(ctx context.Context, e *Env) error {
	if ctx.Err() != nil {
		return ContextError(ctx)
	}
	if err := e.Ended(); err != nil {
		return err
	}
	changed := m.Changed()
	m.Unlock()
	defer m.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	case <-e.Ctx.Done():
	}
	return nil
}

// Changed returns a channel that the next Broadcast closes. The caller holds the mutex.
func (m *Monitor) Changed() <-chan struct{} {
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.changed
}

// Broadcast wakes all callers of Await. The caller holds the mutex, and has changed something that they may wait for.
func (m *Monitor) Broadcast() {
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// Latch is a mutex that may be held across calls to the hub.
type Latch struct{ longlock.Mutex }

// Acquire is Lock with cancellation. After an error the caller does not hold the latch.
func (l *Latch) Acquire(ctx context.Context) error {
	if l.Mutex.Acquire(ctx) != nil {
		return ContextError(ctx)
	}
	return nil
}

// Signal wakes one goroutine. Signals that arrive while it is busy count as one.
type Signal chan struct{}

// NewSignal returns a Signal that is not raised.
func NewSignal() Signal { return make(Signal, 1) }

// Raise never blocks.
func (s Signal) Raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// The pause before a retry starts at RetryPause and doubles up to retryMax.
const (
	RetryPause = 20 * time.Millisecond
	retryMax   = time.Second
)

// Backoff waits before a retry. It reports false if ctx ends first.
func Backoff(ctx context.Context, pause *time.Duration) bool {
	return retry.Backoff{First: RetryPause, Max: retryMax}.Wait(ctx, pause)
}
