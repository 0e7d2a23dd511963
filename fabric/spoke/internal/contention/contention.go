// Package contention keeps two nodes from taking the same right or lock from each other all the time.
package contention

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Pause delays a node's requests for something that other nodes want too. The zero value has seen no recall.
type Pause struct {
	Until  fabric.Instant // nothing is requested before this time
	length time.Duration  // of that pause
}

// NoteRecall begins a pause. One look by another site costs a short one. It grows to longest while the recalls go on.
func (p *Pause) NoteRecall(now fabric.Instant, longest time.Duration) {
	if now >= p.Until.Add(longest) {
		p.length = 0
	}
	p.length = min(max(4*p.length, longest/64), longest)
	p.Until = now.Add(p.length)
}
