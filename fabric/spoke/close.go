package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// Close flushes dirty data for as long as ctx lasts, ends the session and stops serving.
func (s *Spoke) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.env.Stop) // a call that waits for the hub may hold a lock that a flush needs
	defer stop()
	s.parts.Meta.StopDeferring()
	err := s.drain(ctx)
	s.parts.Locks.ReportKept(ctx)
	s.starts.Flush(ctx)
	s.env.Stop()
	needsSession := err != nil || s.parts.Held.Table().OutlivesProcess()
	if !needsSession {
		ss := s.parts.Hub.Current()
		ctx, cancel := context.WithTimeout(ctx, ss.Lease) // by then the session expires anyway
		defer cancel()
		if ss.Hub.Close(ctx) == nil {
			err = s.deps.Tickets.Save(namespace.Ticket{})
		}
	}
	s.prefetch.Close()
	s.env.Wait()
	s.cache.Close()
	return err
}

// Retire is Close for a namespace that the node stops serving while front ends may go on using the spoke, as in Abandon.
func (s *Spoke) Retire(ctx context.Context) error {
	s.Limit(namespace.Limits{}, true)
	defer s.env.Abandoned.Store(true)
	return s.Close(ctx)
}

// Abandon is Close for a namespace that the hub has removed. It publishes nothing. Front ends may go on using the
// spoke: it takes no more changes, and what would need the hub fails with Stale instead of waiting for it.
func (s *Spoke) Abandon() {
	s.Limit(namespace.Limits{}, true)
	s.env.Abandoned.Store(true)
	now, cancel := context.WithCancel(context.Background())
	cancel()
	s.Close(now) // it reports that it could not publish
}

// Expel is Abandon for a namespace that the node may no longer have. Files that are still open cannot be read from what
// is cached in memory or in a kernel either.
func (s *Spoke) Expel() {
	s.Abandon()
	s.parts.Meta.ForgetAll()
	s.parts.Observers.InvalidateAll(context.Background())
}

func (s *Spoke) drain(ctx context.Context) error {
	if ctx.Err() != nil && s.Status().Dirty > 0 { // a flush would hurry what it cannot wait for
		return env.ContextError(ctx)
	}
	if err := s.FlushAll(ctx); err != nil {
		return err
	}
	return s.parts.Meta.ClearMarkers(ctx)
}
