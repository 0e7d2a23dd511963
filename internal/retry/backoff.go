// Package retry paces retries. Its pauses have no jitter, so that a simulation repeats exactly.
package retry

import (
	"context"
	"time"
)

// Backoff is a pause that starts at First and doubles up to Max.
type Backoff struct{ First, Max time.Duration }

// After returns the pause that follows last, which is 0 if there was none.
func (d Backoff) After(last time.Duration) time.Duration { return min(max(2*last, d.First), d.Max) }

// Wait waits for *pause, or for First if that is 0, and sets *pause to the next one. It reports false if ctx ends first.
func (d Backoff) Wait(ctx context.Context, pause *time.Duration) bool {
	length := max(*pause, d.First)
	*pause = d.After(length)
	t := time.NewTimer(length)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
