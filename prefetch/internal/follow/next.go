package follow

// Entry is the place of a file in a known order.
type Entry struct {
	File     int32
	Distance int // in visits
	sched    *schedule
}

// Next returns the nearest entry of all schedules that has not been passed.
func (o *Orders) Next() (next Entry, ok bool) {
	next.Distance = Never
	for _, sched := range o.list {
		if file, d, ok := sched.Peek(); ok && !sched.Dormant() && sched.offset()+d < next.Distance {
			next = Entry{File: file, Distance: sched.offset() + d, sched: sched}
		}
	}
	return next, next.sched != nil
}

// Planned reports whether the entry is part of a plan.
func (e Entry) Planned() bool { return e.sched.planned() }

// Waiting reports whether the entry's epoch has not begun, and so may never begin.
func (e Entry) Waiting() bool { return e.sched.waiting() }

// Offered counts the units of the entry that have been offered.
func (e Entry) Offered() *int32 { return &e.sched.unit }

// Pass makes Next go on to the following entry.
func (e Entry) Pass() { e.sched.Advance() }

// LeadEnd returns the distance up to which an entry's order is fetched if the job may never read it.
func (o *Orders) LeadEnd(e Entry, b Budget) int { return e.sched.offset() + o.lead(e.sched, b) }

// Refetch makes Next return a file again, since it has left the cache.
func (o *Orders) Refetch(file int32) {
	for _, sched := range o.list {
		sched.Refetch(file)
	}
}

// Failed makes Next return a file again after the job's next visit, since its fetch has failed.
func (o *Orders) Failed(file int32) {
	for _, sched := range o.list {
		sched.Failed(file)
	}
}
