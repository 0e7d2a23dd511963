package planner

import "time"

// When an epoch begins, all workers of a loader ask for two batches at once. That is far more than its pace suggests.
// The planner keeps those files when the epoch before reads them, and fetches the rest ahead.

// maxFirstBatches is two batches of 256 for each of 16 workers.
const maxFirstBatches = 8192

// minPlanLead is the bytes that are fetched of queued plans, however short those are. A job may submit an epoch in parts that
// are hardly longer than what its workers load at once.
const minPlanLead = 16 << 20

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

// lead returns how many visits are fetched of an order that the job may never read. soon is how many its pace makes urgent.
func (s *dataSet) lead(sched *schedule, soon int) int {
	if !sched.waiting() {
		return 2 * soon
	}
	if sched.planned() {
		soon = max(soon, int(min(minPlanLead, s.share/4)/s.meanSize())/s.orders.lanes())
	}
	if !sched.validation {
		return max(soon, sched.firstBatches())
	}
	visits := 2 * soon
	for _, epoch := range s.orders.list { // validation is taken to have the same workers
		if epoch.waiting() && !epoch.validation && !epoch.abandoned() {
			visits = max(visits, epoch.firstBatches())
		}
	}
	return visits
}

// reach returns within how many visits a file must be read to be worth keeping: the rest of this epoch, and the lead into the
// next. That lead gets at most a third of the data set's share, since the present epoch needs room to fetch ahead.
func (p *Planner) reach(s *dataSet) int {
	o := &s.orders
	if len(o.list) < 2 {
		return o.remaining()
	}
	visits, soon := o.remaining(), p.soon(s)
	room := int(s.filesThatFit()) / 3 / o.lanes()
	for _, sched := range o.list {
		if sched.prev != nil && !sched.prev.waiting() && !sched.Dormant() {
			visits = max(visits, sched.offset()+min(s.lead(sched, soon), room))
		}
	}
	return visits
}

// soon returns how many of the next visits of each schedule are urgent.
func (p *Planner) soon(s *dataSet) int {
	byTime := p.horizon() / max(s.pace.interval, 10*time.Microsecond)
	mean := s.meanSize()
	return max(2, int(min(int64(byTime), 4*p.link.Window(true)/mean, p.space/4/mean))/s.orders.lanes())
}
