package hub

import (
	"maps"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Some troubles leave no state that a status could show, and only keep coming back. A node that gets no recalls loses its session
// whenever another node needs one of its rights, and then opens a new one. A job whose file exceeds a quota removes it, and tries
// again. This file notices those by the refusals that they cause.

// refusalMemory is the longest pause within a run of refusals, and how long the status reports a run that has ended.
const refusalMemory = 90 * time.Second

// refusalRuns has each node's latest run of refusals of one kind. Namespace.mu guards it.
type refusalRuns map[string]refusalRun

type refusalRun struct{ began, last fabric.Instant }

// note records a refusal whose cause has lasted for age.
func (runs refusalRuns) note(node string, now fabric.Instant, age time.Duration) {
	run, found := runs[node]
	if !found || run.hasEnded(now) {
		runs.forgetEnded(now)
		run.began = now.Add(-age)
	}
	run.last = now
	runs[node] = run
}

func (run refusalRun) hasEnded(now fabric.Instant) bool { return now.Sub(run.last) > refusalMemory }

func (runs refusalRuns) forgetEnded(now fabric.Instant) {
	maps.DeleteFunc(runs, func(_ string, run refusalRun) bool { return run.hasEnded(now) })
}

// lengths returns how long each node's run has lasted.
func (runs refusalRuns) lengths(now fabric.Instant) map[string]time.Duration {
	runs.forgetEnded(now)
	lengths := map[string]time.Duration{}
	for node, run := range runs {
		lengths[node] = run.last.Sub(run.began)
	}
	return lengths
}

// exceedsQuota reports whether a quota has refused an op of a command, or the room that a write needs.
func exceedsQuota(c *namespace.Command, res namespace.Result) bool {
	for i, r := range res.Ops[:min(len(res.Ops), len(c.Ops))] {
		reserve, reserves := c.Ops[i].(*namespace.Reserve)
		if r.Code == fabric.Quota || reserves && r.Credit < reserve.Least {
			return true
		}
	}
	return false
}
