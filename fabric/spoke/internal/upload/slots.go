package upload

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// Lane is a kind of upload in the background. Each has its own slots, so that none queues behind those of another kind.
type Lane uint8

const (
	// Due is for a file that is closed or has lingered.
	Due Lane = iota
	// Followed is for a file that a change of names waits for.
	Followed
	// Inline is for a file that is small enough to travel in its publish.
	Inline
)

// Slots limits how many files are being read and cut at once. Their bytes are limited by the budget.
type Slots [Inline + 1]chan struct{}

func newSlots(flushes int) Slots {
	return Slots{
		Due: make(chan struct{}, flushes), Followed: make(chan struct{}, flushes), Inline: make(chan struct{}, 4*remote.PublishSlots),
	}
}

// Take waits for a slot. free may be called more than once.
func (s *Slots) Take(ctx context.Context, lane Lane) (free func(), _ error) {
	select {
	case s[lane] <- struct{}{}:
		return sync.OnceFunc(func() { <-s[lane] }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// isCutting reports whether a file is being cut, and so may still join a bundle.
func (s *Slots) isCutting() bool { return len(s[Due])+len(s[Followed]) > 0 }
