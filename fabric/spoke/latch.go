package spoke

import (
	"context"
	"sync"
)

// latch is a mutex for what may last: it is held across calls of the hub. Who waits for it waits as on a
// channel, which a testing/synctest bubble sees; who waits for a sync.Mutex stops the bubble's clock, by
// which its holder waits. The zero value is free.
type latch struct {
	mu   sync.Mutex // guards what follows
	free sync.Cond
	held bool
}

// Lock waits until it is free and takes it.
func (l *latch) Lock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free.L = &l.mu
	for l.held {
		l.free.Wait()
	}
	l.held = true
}

// Acquire is Lock for a caller who may give up: after an error it does not have the latch.
func (l *latch) Acquire(ctx context.Context) error {
	if l.TryLock() {
		return nil
	}
	defer context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.free.Broadcast()
	})()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free.L = &l.mu
	for l.held {
		if ctx.Err() != nil {
			return contextError(ctx)
		}
		l.free.Wait()
	}
	l.held = true
	return nil
}

// TryLock takes it if it is free.
func (l *latch) TryLock() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held {
		return false
	}
	l.held = true
	return true
}

// Unlock lets the next one have it.
func (l *latch) Unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = false
	l.free.Signal()
}
