package writeback

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// journalRecheck bounds one wait for journal space, because space on the disk can become free without our knowing.
const journalRecheck = 50 * time.Millisecond

// journalWait tracks the flushes while a writer waits for journal space.
type journalWait struct {
	limit        time.Duration // of an outage; 0 for none
	progressed   time.Time     // when the journal last shrank or the hub stored a batch; at first, the start of the wait
	drainable    time.Time     // when a flush could last be expected to free space
	live, stored int64         // unpublished bytes and uploaded batches at the last check
}

// awaitJournalSpace starts all flushes and waits until one frees space, also through an outage. It returns NoSpace after
// Config.FullWait without progress if the disk is full or flushes are refused. full is the journal's error.
func (w *Writer) awaitJournalSpace(ctx context.Context, wait *journalWait, full error) error {
	live, _ := w.Journal.Live()
	now := w.Wall()
	stored := w.Uploads.Stored()
	isFirstCheck := wait.progressed.IsZero()
	progress := isFirstCheck || live < wait.live || stored > wait.stored
	wait.live = live
	wait.stored = stored
	if progress {
		wait.progressed = now
	}
	diskFull := errors.Is(full, journal.ErrNoRoom)
	flushWillFreeSpace := live > 0 && !diskFull && !w.isRefused() // perhaps only after an outage
	if progress || flushWillFreeSpace {
		wait.drainable = now
	}
	switch {
	case now.Sub(wait.drainable) > w.cfg.FullWait:
		if diskFull {
			w.diskRefused.Store(new(w.Now()))
		}
		return fabric.NoSpace
	case wait.limit > 0 && now.Sub(wait.progressed) > wait.limit:
		return fabric.Unavailable
	}
	if diskFull {
		w.Chunks.Yield() // the chunk cache may share the disk
	}
	w.Meta.HurryAll()
	w.Uploads.Hurry()
	w.Wake()
	return w.awaitLessThan(ctx, live)
}

// awaitLessThan returns once the journal has fewer unpublished bytes than live, or after journalRecheck.
func (w *Writer) awaitLessThan(ctx context.Context, live int64) error {
	recheck := time.NewTimer(journalRecheck)
	defer recheck.Stop()
	for {
		changed := w.Meta.Changed() // before the check, so that a change in between ends the wait
		if left, _ := w.Journal.Live(); left < live {
			return nil
		}
		select {
		case <-changed:
		case <-recheck.C:
			return nil
		case <-ctx.Done():
			return env.ContextError(ctx)
		case <-w.Ctx.Done():
			return w.Ended()
		}
	}
}

// JournalError returns why the journal's disk has refused the last record, or "".
func (w *Writer) JournalError() string {
	if err := w.Journal.Fault(); err != nil {
		return err.Error()
	}
	if at := w.diskRefused.Load(); at != nil && w.Now().Sub(*at) < time.Minute { // small writes may still fit
		return "the disk is full"
	}
	return ""
}
