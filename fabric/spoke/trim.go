package spoke

import "github.com/spokefs/spokefs/cache/journal"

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
			e.journal.Trim()
		case <-e.ctx.Done():
			return
		}
	}
}
