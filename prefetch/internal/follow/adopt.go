package follow

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch/internal/order"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
)

// An order that a search has found becomes a schedule, and its seed and numbering are kept for later epochs.

// MaxSeeds is how many seeds a data set remembers.
const MaxSeeds = 4

// maxInferred bounds the inferred orders of one data set.
const maxInferred = 8

// is reports whether a schedule is the given order, and in progress.
func (o *schedule) is(f order.Found) bool {
	same := o.found != nil && o.found.Shuffled == f.Shuffled && o.found.Seed == f.Seed
	return same && o.Matched() > 0 && !o.Dormant()
}

// learn keeps what an order tells about later epochs.
func (o *Orders) learn(job *Search, f order.Found) {
	o.remember(f)
	o.split = nil
	o.paused = nil
	if f.Learned || f.Index < len(o.listed()) {
		o.ownSplit = nil
	}
	if !f.Learned {
		return
	}
	o.indexes, o.numbering = job.Indexes, job.Indexes[f.Index]
	if job.split != nil && job.split.HasPart(o.numbering) {
		o.ownSplit = job.split
	}
}

func (o *Orders) remember(f order.Found) {
	switch {
	case f.Drawn:
		o.wasDrawn, o.origin, o.batch = true, f.Origin, f.Batch
	case f.Shuffled && !slices.Contains(o.seeds, f.Seed):
		o.seeds = recent.Append(o.seeds, f.Seed, MaxSeeds)
	}
}

// addSchedule makes a schedule of an order that was found, in place of those that are over.
func (o *Orders) addSchedule(s *Set, files []int32, found order.Found) *schedule {
	inferred := 0
	for _, old := range slices.Backward(slices.Clone(o.list)) {
		if old.found == nil {
			continue
		}
		inferred++
		mispredicted := old.found.Drawn && found.Drawn && !old.Trusted()
		replaced := old.is(found) && old.Near(found.Start)
		if replaced {
			o.list = slices.DeleteFunc(o.list, func(next *schedule) bool { return next.prev == old })
		}
		ended := old.Dormant() || old.offset() == 0 && old.Remaining() == 0
		outdated := mispredicted || replaced
		if ended || outdated || inferred >= maxInferred {
			o.remove(old)
		}
	}
	sched := &schedule{Schedule: order.NewSchedule(files, s.Files), found: &found, lastMatch: s.Visits}
	sched.Seek(found.Start, found.Span)
	o.list = append(o.list, sched)
	return sched
}

// adoptForReader adds the order of one thread, unless the other threads of its job are following it or may have finished it.
func (o *Orders) adoptForReader(s *Set, job *Search, found order.Found) {
	r := job.reader
	followed := func(old *schedule) bool { return old.is(found) && old.Near(found.Start) && old.Trusted() }
	straggles := found.Start > len(job.Indexes[found.Index])*7/8
	if straggles || slices.ContainsFunc(o.list, followed) {
		return
	}
	files := found.Files(job.Indexes)
	found.Start += max(0, slices.Index(files[found.Start:], r.latest[len(r.latest)-1])) // it has gone on meanwhile
	r.order, r.position, r.doubt = o.addSchedule(s, files, found), found.Start, 0
}

// adopt adds the order of the sample, and brings it to where the job is by now.
func (o *Orders) adopt(s *Set, job *Search, found order.Found) {
	files := found.Files(job.Indexes)
	visits := o.sample[job.from:]
	if !found.Shuffled && !s.Records { // the sample may have gaps from before the data set was known
		visits = visits[max(0, len(visits)-len(job.Sample)/2):]
		latest := order.FilesOf(visits)
		found.Start += max(0, slices.IndexFunc(files[found.Start:], func(n int32) bool { return slices.Contains(latest, n) }))
	}
	sched := o.addSchedule(s, files, found)
	o.strays = 0
	for _, v := range visits {
		sched.Match(v.File)
		if r := o.readers[v.Process]; r != nil {
			r.doubt = 0
		}
	}
	if found.Drawn { // a long search may have outlasted the sample
		for _, n := range files[:min(len(files), s.Epochs.Visited+found.Span)] {
			if s.Epochs.Read(n) {
				sched.Match(n)
			}
		}
	}
	if found.Learned {
		o.validation.visits = o.heldOut(sched)
	}
	o.startOver()
}
