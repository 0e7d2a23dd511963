package follow

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// MaxQueuedPlans is the most plans of one job; a further one replaces that job's oldest.
const MaxQueuedPlans = 4

// AddPlan puts an order behind the job's earlier plans.
func (o *Orders) AddPlan(s *Set, job string, files []int32) {
	sched := &schedule{Schedule: order.NewSchedule(files, s.Files), job: job, presence: &presence{seen: s.Now}}
	queued := o.plansOf(job)
	if len(queued) > 0 {
		sched.prev = queued[len(queued)-1]
		sched.presence = sched.prev.presence
	}
	sched.presence.see(s.Now)
	o.list = append(o.list, sched)
	o.strays = 0
	if len(queued) >= MaxQueuedPlans {
		o.remove(queued[0])
	}
}

// TakePlans moves here the plans of another data set. numbers has this one's number for each of the other's files.
func (o *Orders) TakePlans(s *Set, other *Orders, numbers []int32) {
	for _, sched := range other.list {
		if sched.planned() {
			sched.Renumber(numbers, s.Files)
			sched.lastMatch, sched.unit = s.Visits, 0
			o.list = append(o.list, sched)
		}
	}
}

// Withdraw removes a job's plans.
func (o *Orders) Withdraw(job string) {
	o.removeIf(func(sched *schedule) bool { return sched.planned() && sched.job == job })
}

// DropAbandoned removes the plans of jobs that are gone, and have not been seen for some time.
func (o *Orders) DropAbandoned(now fabric.Instant, after time.Duration) {
	o.removeIf(func(plan *schedule) bool { return plan.abandoned() && now.Sub(plan.presence.seen) > after })
}

// TrimBelow removes schedules that are over, until there are fewer than limit.
func (o *Orders) TrimBelow(limit int) {
	o.removeIf(func(sched *schedule) bool { return len(o.list) >= limit && sched.over() })
}

// PlanCount returns how many plans a job has.
func (o *Orders) PlanCount(job string) int { return len(o.plansOf(job)) }

// plansOf returns a job's plans, the oldest first.
func (o *Orders) plansOf(job string) (plans []*schedule) {
	for _, sched := range o.list {
		if sched.planned() && sched.job == job {
			plans = append(plans, sched)
		}
	}
	return plans
}

// Jobs returns the names of the jobs that have a plan and are not gone.
func (o *Orders) Jobs() (names []string) {
	for _, sched := range o.list {
		if sched.planned() && !sched.abandoned() && !slices.Contains(names, sched.job) {
			names = append(names, sched.job)
		}
	}
	return names
}

// Live counts the schedules that are in progress or queued.
func (o *Orders) Live() (n int) {
	for _, sched := range o.list {
		if !sched.over() {
			n++
		}
	}
	return n
}

// skipInPlans takes a visit that no schedule expected, and moves a plan to where its job is. The job has resumed there, or
// the plan has come late.
func (o *Orders) skipInPlans(s *Set, file int32) {
	for _, sched := range o.list {
		if !sched.planned() || sched.offset() != 0 {
			continue
		}
		if sched.Skip(file) {
			o.skipped(s, sched)
			return
		}
	}
}

// skipped takes a plan that has been moved ahead. Its job is past the plans before it.
func (o *Orders) skipped(s *Set, sched *schedule) {
	sched.unit, sched.lastMatch = 0, s.Visits
	for sched.prev != nil {
		o.remove(sched.prev)
	}
	for _, plan := range o.plansOf(sched.job) {
		plan.ForgetMisses()
	}
	s.Effects.PlanMoved()
}

// Planned reports whether any job has a plan and is not gone.
func (o *Orders) Planned() bool {
	return slices.ContainsFunc(o.list, func(sched *schedule) bool { return sched.planned() && !sched.abandoned() })
}
