package follow

import "slices"

// When an epoch begins, all workers of a loader ask for two batches at once. That is far more than its pace suggests.
// The planner keeps those files when the epoch before reads them, and fetches the rest ahead.

// maxFirstBatches is two batches of 256 for each of 16 workers.
const maxFirstBatches = 8192

// minPlanLead is the bytes that are fetched of queued plans, however short those are. A job may submit an epoch in parts that
// are hardly longer than what its workers load at once.
const minPlanLead = 16 << 20

// Budget is what bounds the lead of a data set.
type Budget struct {
	Soon            int   // how many of the next visits its pace makes urgent
	Share, MeanSize int64 // its bytes of the cache, and those of a file
}

// firstBatches returns how many visits an epoch begins with. The sample in which an order was found spans one batch of each
// worker. A plan does not say how large those are.
func (o *schedule) firstBatches() int {
	visits := o.Len() / 8
	if o.found != nil {
		local, all := o.Ranks()
		visits = min(visits, 2*o.found.Span) * local / all
	}
	return min(visits, maxFirstBatches)
}

// lead returns how many visits are fetched of an order that the job may never read.
func (o *Orders) lead(sched *schedule, b Budget) int {
	soon := b.Soon
	if !sched.waiting() {
		return 2 * soon
	}
	if sched.planned() {
		soon = max(soon, int(min(minPlanLead, b.Share/4)/b.MeanSize)/o.Lanes())
	}
	if !sched.validation {
		return max(soon, sched.firstBatches())
	}
	visits := 2 * soon
	for _, epoch := range o.list { // validation is taken to have the same workers
		if epoch.waiting() && !epoch.validation && !epoch.abandoned() {
			visits = max(visits, epoch.firstBatches())
		}
	}
	return visits
}

// Reach returns within how many visits a file must be read to be worth keeping: the rest of this epoch, and the lead into the
// next. That lead gets at most a third of the data set's share, since the present epoch needs room to fetch ahead.
func (o *Orders) Reach(b Budget) int {
	if len(o.list) < 2 {
		return o.Remaining()
	}
	visits := o.Remaining()
	room := int(b.Share/b.MeanSize) / 3 / o.Lanes()
	for _, sched := range o.list {
		if sched.prev != nil && !sched.prev.waiting() && !sched.Dormant() {
			visits = max(visits, sched.offset()+min(o.lead(sched, b), room))
		}
	}
	return visits
}

// InFirstBatches reports whether an epoch that has not begun starts with a file, but only after some visits.
func (o *Orders) InFirstBatches(file int32, after int) bool {
	return slices.ContainsFunc(o.list, func(sched *schedule) bool {
		d, ok := sched.Distance(file)
		inRange := ok && d > after
		return inRange && sched.waiting() && d <= sched.firstBatches()
	})
}
