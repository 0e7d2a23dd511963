package hub

import (
	"maps"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A node that gets no recalls, or whose answers are lost, loses its session whenever another node needs one of its rights, and
// then opens a new one. Each time both wait for about two leases. This file notices that across sessions.

// unansweredMemory is the longest pause within an unansweredRun, and how long the status reports one that has ended.
const unansweredMemory = 90 * time.Second

// unansweredRun spans a node's renewals that were refused for an overdue recall. It begins when the first recall was sent.
type unansweredRun struct{ began, last fabric.Instant }

func (n *Namespace) noteUnansweringLocked(node string) {
	n.forgetEndedRunsLocked()
	now := n.deps.Boot()
	run, found := n.unanswering[node]
	if !found {
		run.began = now.Add(-rights.AckWithin(n.cfg.Rights.Lease))
	}
	run.last = now
	n.unanswering[node] = run
}

func (n *Namespace) forgetEndedRunsLocked() {
	now := n.deps.Boot()
	maps.DeleteFunc(n.unanswering, func(_ string, run unansweredRun) bool { return now.Sub(run.last) > unansweredMemory })
}

// unansweringLocked returns the length of each node's run.
func (n *Namespace) unansweringLocked() map[string]time.Duration {
	n.forgetEndedRunsLocked()
	lengths := map[string]time.Duration{}
	for node, run := range n.unanswering {
		lengths[node] = run.last.Sub(run.began)
	}
	return lengths
}
