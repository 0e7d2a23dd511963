package copies

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// sweepPause is the time between searches for copies that no open will ask for again.
const sweepPause = time.Minute

// Sweep removes the unused copies of files that have been deleted, changed or evicted, again and again until ctx ends.
func (s *Set) Sweep(ctx context.Context, outdated func(node uint64, v Version) bool) {
	for retry.Sleep(ctx, sweepPause) {
		for c, v := range s.unused() {
			if (c.place.Damaged() || outdated(c.node, v)) && s.forgetUnused(c) {
				c.place.Close()
			}
		}
	}
}

func (s *Set) unused() map[*Copy]Version {
	s.mu.Lock()
	defer s.mu.Unlock()
	unused := map[*Copy]Version{}
	for _, c := range s.byNode {
		if c.users == 0 {
			unused[c] = c.version
		}
	}
	return unused
}

func (s *Set) forgetUnused(c *Copy) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.users > 0 || s.byNode[c.node] != c {
		return false
	}
	s.forgetLocked(c)
	return true
}
