package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// A copy without a stream may have the only other copy of acknowledged writes. It stays current until a new one replaces it,
// which is safe for as long as no Sync returns. So it is given up only once a Sync has waited long.

const (
	// replaceTime is how long a Sync waits for a receiver before the copy of an earlier process is given up.
	replaceTime = 20 * time.Second
	// returnTime is how long it waits for a whole new copy after a stream has broken. Recalls wait too, so it is below silence.
	returnTime = 5 * time.Second
)

var (
	errInterrupted = errors.New("the stream has broken; that node's log may say why")
	errOverdue     = errors.New("it takes too long to replace the old one")
)

// oldCopy is a copy without a stream that the hub may take for current.
type oldCopy struct {
	interrupted bool      // its stream was of this process
	waiting     time.Time // when a Sync first waited for its replacement
}

func (o *oldCopy) overdue() bool {
	limit := replaceTime
	if o.interrupted {
		limit = returnTime
	}
	return !o.waiting.IsZero() && time.Since(o.waiting) >= limit
}

// withdrawUnlessNeeded is withdraw, but keeps an old copy while the journal has unpublished records, until it is overdue.
// It keeps any copy while the journal's disk is failing.
func (s *Sender) withdrawUnlessNeeded(ctx context.Context) error {
	live, _ := s.deps.Journal.Live()
	s.mu.Lock()
	needed := s.old != nil && live > 0 && !s.old.overdue()
	s.mu.Unlock()
	if needed {
		return nil
	}
	if err := s.checkDisk(); err != nil {
		return err
	}
	return s.withdraw(ctx)
}

// endWhenOverdue ends an attempt to replace an interrupted copy.
func (s *Sender) endWhenOverdue(ctx context.Context, end context.CancelCauseFunc) {
	for {
		s.mu.Lock()
		interrupted := s.old != nil && s.old.interrupted
		if interrupted && s.old.overdue() {
			end(errOverdue)
		}
		s.mu.Unlock()
		if !interrupted {
			return
		}
		if !retry.Sleep(ctx, retryEvery) {
			return
		}
	}
}
