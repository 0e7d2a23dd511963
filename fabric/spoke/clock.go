package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// hubClock stamps local changes with an estimate of the hub's wall clock. Spoke.mu guards it.
type hubClock struct {
	wall func() time.Time
	skew fabric.Time // the hub's clock minus ours, measured at the last renewal
	last fabric.Time
}

// next returns the hub's time, and never the same or an earlier time twice.
func (c *hubClock) next() fabric.Time {
	c.last = max(fabric.Time(c.wall().UnixNano())+c.skew, c.last+1)
	return c.last
}

// now returns a time stamp for a local change.
func (s *coherentState) now() fabric.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clock.next()
}
