package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// Once the journal's disk has died, only the copy has the unpublished records. The receiver publishes it when the node's
// lease has expired, so the node must leave the copy current, and stop.

// deadDiskTime is how long a disk may fail before it counts as dead.
const deadDiskTime = 10 * time.Second

// checkDisk returns an error if the copy may have unpublished records that this node cannot publish.
func (s *Sender) checkDisk() error {
	err := s.deps.Journal.Probe()
	live, _ := s.deps.Journal.Live()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || live == 0 || !s.recorded {
		return nil
	}
	return fmt.Errorf("the journal's disk is failing: %w", err)
}

// watchDisk stops the node once its disk is dead.
func (s *Sender) watchDisk(ctx context.Context) {
	for failures := 0; retry.Sleep(ctx, retryEvery); {
		err := s.checkDisk()
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if time.Duration(failures)*retryEvery >= deadDiskTime {
			s.deps.Fatal(fmt.Errorf("stopping, so that another node publishes the second copy: %w", err))
			return
		}
	}
}
