package health

import (
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// The thresholds, which the alert rules repeat.
const (
	maxClockOffset   = time.Minute
	maxLogAhead      = 10 * time.Minute // from which on a leader sets the time back
	maxSnapshotDelay = 10 * time.Minute
)

// checkClock reports a node's clock once, although each namespace measures it against its own leader's.
func (f *findings) checkClock(s *admin.Status) {
	for i := range s.Namespaces {
		n := &s.Namespaces[i]
		if n.Spoke != nil && n.Spoke.ClockOffset.Abs() > maxClockOffset {
			f.add(clockWrong, "", "this node's clock is %s that of the hub node that leads %s", aheadOrBehind(n.Spoke.ClockOffset), n.Name)
			return
		}
	}
}

// checkNamespaceTime reports what a wrong clock or another failure keeps a namespace's leader from doing on time.
func (f *findings) checkNamespaceTime(n *admin.Namespace) {
	if n.Hub == nil {
		return
	}
	if n.Hub.LogAhead > maxLogAhead {
		f.add(clockWrong, n.Name, "the time of %s is %s its leader's clock, so files get wrong times, and scheduled snapshots wait",
			n.Name, aheadOrBehind(n.Hub.LogAhead))
	}
	if n.Hub.SnapshotDelay > maxSnapshotDelay {
		f.add(snapshotsStopped, n.Name, "a scheduled snapshot of %s has been due for %v: %s",
			n.Name, n.Hub.SnapshotDelay.Round(time.Minute), n.Hub.SnapshotProblem)
	}
}

// compareClocks reports a hub node whose clock disagrees with the first one's. It may be unable to keep a session, by
// which nodes otherwise measure their clocks.
func (v *view) compareClocks(hubs []Answer) {
	for _, a := range hubs {
		first := &hubs[0]
		known := a.Err == nil && first.Err == nil && !a.Status.Time.IsZero() && !first.Status.Time.IsZero()
		if offset := a.Status.Time.Sub(first.Status.Time); known && offset.Abs() > maxClockOffset {
			f := findings{node: a.Name}
			f.add(clockWrong, "", "the clock of hub node %s is %s that of %s", a.Name, aheadOrBehind(offset), first.Name)
			v.addNew(f.all)
		}
	}
}

func aheadOrBehind(offset time.Duration) string {
	if offset < 0 {
		return fmt.Sprintf("%v behind", (-offset).Round(time.Second))
	}
	return fmt.Sprintf("%v ahead of", offset.Round(time.Second))
}
