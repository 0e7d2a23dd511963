package csi

import (
	"context"
	"fmt"
	"sync"
)

// locks are mutexes by name. The zero value is ready.
type locks struct {
	mu   sync.Mutex
	held map[string]chan struct{} // closed on release
}

// lock waits for a name until ctx ends.
func (l *locks) lock(ctx context.Context, name string) (unlock func(), err error) {
	for {
		l.mu.Lock()
		released, busy := l.held[name]
		if !busy {
			defer l.mu.Unlock()
			return l.takeLocked(name), nil
		}
		l.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return nil, fmt.Errorf("an earlier call for %s is still running: %w", name, ctx.Err())
		}
	}
}

func (l *locks) takeLocked(name string) (unlock func()) {
	if l.held == nil {
		l.held = map[string]chan struct{}{}
	}
	released := make(chan struct{})
	l.held[name] = released
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.held, name)
		close(released)
	}
}
