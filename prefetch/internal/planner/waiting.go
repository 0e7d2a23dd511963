package planner

import (
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// waitMemory is the age at which a wait counts for 1/e.
const waitMemory = 30 * time.Second

// recentWaits is the share of the recent past in which some read waited. Waits that overlap count once.
type recentWaits struct {
	share float64        // at until
	until fabric.Instant // the end of the last wait
}

// add records a wait that has just ended.
func (w *recentWaits) add(now fabric.Instant, waited time.Duration) {
	if w.until != 0 {
		waited = min(waited, max(now.Sub(w.until), 0))
	}
	w.share = w.at(now) + 1 - fade(waited)
	w.until = max(w.until, now)
}

// merge takes in the waits of other. They may have overlapped with these, so the larger share counts.
func (w *recentWaits) merge(other recentWaits) {
	until := max(w.until, other.until)
	*w = recentWaits{share: max(w.at(until), other.at(until)), until: until}
}

func (w *recentWaits) at(now fabric.Instant) float64 { return w.share * fade(max(now.Sub(w.until), 0)) }

func fade(age time.Duration) float64 { return math.Exp(-float64(age) / float64(waitMemory)) }
