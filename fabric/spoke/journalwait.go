package spoke

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
)

// journalRecheck bounds one wait for journal space, because space on the disk can become free without our knowing.
const journalRecheck = 50 * time.Millisecond

// journalWait tracks the flushes while a writer waits for journal space.
type journalWait struct {
	limit        time.Duration // of an outage; 0 for none
	progressed   time.Time
	drainable    time.Time // when a flush could last be expected to free space
	live, stored int64     // unpublished bytes and uploaded batches at the last check
}

// isRefusedFlush reports whether a flush has failed for another reason than an outage, a lost session or a conflict.
func isRefusedFlush(err error) bool {
	return !slices.Contains([]fabric.Code{fabric.OK, fabric.Unavailable, fabric.Unknown, fabric.Canceled, fabric.Fenced}, storageCode(err))
}

// noteOutcome records whether a flush was refused. An outage is no refusal, and neither is the loss of a session.
func (f *flusher) noteOutcome(err error) {
	switch storageCode(err) {
	case fabric.Unavailable, fabric.Unknown, fabric.Canceled:
	default:
		f.refused.Store(err != nil && !sessionLost(err))
	}
}

// awaitJournalSpace starts all flushes and waits until one frees space, also through an outage. It returns NoSpace after
// Config.FullWait without progress if the disk is full or flushes are refused. full is the journal's error.
func (s *Spoke) awaitJournalSpace(ctx context.Context, w *journalWait, full error) error {
	live, _ := s.journal.Live()
	now, stored := s.deps.Wall(), s.flusher.stored.Load()
	progress := w.progressed.IsZero() || live < w.live || stored > w.stored
	w.live, w.stored = live, stored
	if progress {
		w.progressed = now
	}
	diskFull := errors.Is(full, journal.ErrNoRoom)
	if progress || live > 0 && !diskFull && !s.flusher.refused.Load() {
		w.drainable = now
	}
	switch {
	case now.Sub(w.drainable) > s.cfg.FullWait:
		if diskFull {
			s.diskRefused.Store(new(s.deps.Boot()))
		}
		return fabric.NoSpace
	case w.limit > 0 && now.Sub(w.progressed) > w.limit:
		return fabric.Unavailable
	}
	if diskFull {
		s.cache.Yield()
	}
	s.flushNow()
	recheck, cancel := context.WithTimeout(ctx, journalRecheck)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.awaitLocked(recheck, func() bool {
		left, _ := s.journal.Live()
		return left < live
	})
	if ctx.Err() == nil && s.ctx.Err() == nil {
		return nil
	}
	return err
}
