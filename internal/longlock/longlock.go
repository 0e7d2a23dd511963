// Package longlock has the mutex with which long work, such as a backup or a flush, takes turns.
package longlock

import (
	"context"
	"sync"
)

// Mutex may be held across calls to a hub, a bucket or a disk. Waiting for it counts as durably blocked in a
// testing/synctest bubble. Waiting for a sync.Mutex does not, and would stop the clock that its holder depends on. The
// zero value is unlocked.
type Mutex struct {
	mu   sync.Mutex // guards the fields below
	free sync.Cond
	held bool
}

// Lock blocks until it holds the mutex.
func (l *Mutex) Lock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free.L = &l.mu
	for l.held {
		l.free.Wait()
	}
	l.held = true
}

// Acquire is Lock with cancellation. After an error the caller does not hold the mutex.
func (l *Mutex) Acquire(ctx context.Context) error {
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
			return ctx.Err()
		}
		l.free.Wait()
	}
	l.held = true
	return nil
}

// TryLock takes the mutex if it is free, and reports whether it did.
func (l *Mutex) TryLock() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held {
		return false
	}
	l.held = true
	return true
}

// Held reports whether somebody holds the mutex.
func (l *Mutex) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held
}

// Unlock releases the mutex.
func (l *Mutex) Unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = false
	l.free.Signal()
}
