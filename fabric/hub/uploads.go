package hub

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// uploads detects when the bucket accepts no uploads. No node can flush then, so recalls of W get more time.
type uploads struct {
	mu      sync.Mutex // guards the fields below
	running int
	since   fabric.Instant // since when uploads have been running or failing without a success, or 0
}

// stallAfter is how long uploads may run without a success. The largest takes a second at 10 MB/s.
const stallAfter = 3 * time.Second

// begin records the start of an upload.
func (u *uploads) begin(now fabric.Instant) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.running == 0 && u.since == 0 {
		u.since = now
	}
	u.running++
}

// end records the end of an upload. After a failure since stays set, because the node is about to retry.
func (u *uploads) end(ok bool, now fabric.Instant) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running--
	switch {
	case !ok:
	case u.running == 0:
		u.since = 0
	default:
		u.since = now
	}
}

func (u *uploads) stalled(now fabric.Instant) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.since != 0 && now >= u.since.Add(stallAfter)
}

// UploadsWait records that a hub node keeps this session's uploads waiting, so that its recalls of W get more time.
func (s *Session) UploadsWait() { s.n.step(rights.UploadsWaited{Session: s.id, Epoch: s.epoch}) }
