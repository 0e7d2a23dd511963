package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// contention pauses a node's requests for something that other nodes want too. The zero value has seen no recall.
type contention struct {
	contendedUntil fabric.Instant // nothing is requested before this time
	contendedFor   time.Duration  // the length of that pause
}

// noteRecall begins a pause. One look by another site costs a short one. It grows to longest while the recalls go on, so
// that two nodes do not keep taking a right from each other.
func (c *contention) noteRecall(now fabric.Instant, longest time.Duration) {
	if now >= c.contendedUntil.Add(longest) {
		c.contendedFor = 0
	}
	c.contendedFor = min(max(4*c.contendedFor, longest/64), longest)
	c.contendedUntil = now.Add(c.contendedFor)
}
