package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// Retire is Close for a namespace that the node stops serving while front ends may go on using the spoke, as in Abandon.
func (s *Spoke) Retire(ctx context.Context) error {
	s.Limit(namespace.Limits{}, true)
	defer s.abandoned.Store(true)
	return s.Close(ctx)
}

// Abandon is Close for a namespace that the hub has removed. It publishes nothing. Front ends may go on using the
// spoke: it takes no more changes, and what would need the hub fails with Stale instead of waiting for it.
func (s *Spoke) Abandon() {
	s.Limit(namespace.Limits{}, true)
	s.abandoned.Store(true)
	now, cancel := context.WithCancel(context.Background())
	cancel()
	s.Close(now) // it reports that it could not publish
}

// Expel is Abandon for a namespace that the node may no longer have. Files that are still open cannot be read from what
// is cached in memory or in a kernel either.
func (s *Spoke) Expel() {
	s.Abandon()
	s.mu.Lock()
	s.meta.forgetAll()
	s.broadcastLocked()
	s.mu.Unlock()
	s.observers.invalidateAll(context.Background())
}
