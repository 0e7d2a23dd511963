package spoke

import (
	"time"

	"github.com/spokefs/spokefs/cache/journal"
)

// Deleting a gigabyte of the journal can take seconds, so no client waits for it and no lock is held meanwhile.

// releaseRecord frees a record's part of the journal's quota now, and its disk space in the background.
func (e *env) releaseRecord(p journal.Place) {
	e.journal.Release(p)
	select {
	case e.trimWanted <- struct{}{}:
	default:
	}
}

// runTrimmer deletes the segments of released records until the spoke closes.
func (e *env) runTrimmer() {
	defer e.journal.Trim()
	for {
		select {
		case <-e.trimWanted:
			e.trim()
		case <-e.ctx.Done():
			return
		}
	}
}

func (e *env) trim() {
	e.journal.Trim()
	if err := e.journal.Compact(); err != nil {
		e.deps.Slog.Warn("cannot free space in the journal; will retry", "err", err)
		sleep(e.ctx, time.Second)
	}
}
