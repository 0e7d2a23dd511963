package follow

import (
	"cmp"
	"time"

	"github.com/spokefs/spokefs/prefetch/internal/order"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
)

// Scans and the search for a drawn seed take seconds or minutes, and often fail. They run in slices, so that they hold up
// neither each other nor the quick searches that a longer sample or a new epoch allows.

const (
	// DrawnSlice is how many seeds a search for a drawn seed tries at a time.
	DrawnSlice = 1 << 20
	// scanSlice is how many positions a scan compares at a time.
	scanSlice = 1 << 22
	// maxPaused is how many scans wait. Those of an earlier epoch are still of use, since a seed tells the next.
	maxPaused = 4
)

// allowSlice lets a scan go on for a while.
func (job *Search) allowSlice() {
	if job.Prefix > 0 {
		job.PauseAt = job.Tried() + uint32(scanSlice/job.Prefix)
	}
}

// queueScan takes a search that has returned, and keeps it among the paused scans until it is over.
func (q *inquiry) queueScan(job *Search) {
	resumed := len(q.paused) > 0 && q.paused[0] == job
	switch {
	case resumed && !job.Paused():
		q.paused = q.paused[1:]
	case !resumed && job.Paused():
		q.paused = recent.Append(q.paused, job, maxPaused)
	}
	q.scannedLast = job.Prefix > 0
}

// resumeSearch returns the oldest scan and the search for a drawn seed in turn, or nil if neither may go on.
func (o *Orders) resumeSearch(s *Set) *Search {
	if len(o.paused) == 0 {
		return o.resumeDrawn(s)
	}
	if o.scannedLast {
		return cmp.Or(o.resumeDrawn(s), o.paused[0])
	}
	return o.paused[0]
}

// resumeDrawn returns the search for a drawn seed if it may go on. It gets no more CPU time than the job's readers have
// waited since it began.
func (o *Orders) resumeDrawn(s *Set) *Search {
	if o.drawn == nil {
		return nil
	}
	d := o.drawn.Drawn
	budget := s.Waited - o.waited
	if o.sample[0].Process == 0 { // few clients of the other protocols are DataLoaders
		budget /= 16
	}
	if time.Duration(d.Allowed+DrawnSlice)*order.SeedTime > budget {
		return nil
	}
	if !o.paired && s.Visits%64 == 0 { // two positions give the seed for certain, so they are worth waiting for
		added := d.AddWorkers(o.drawn.Indexes, o.sample, o.batch)
		o.paired = added || len(o.sample) == maxSample
	}
	if !o.paired || o.drawn.Exhausted() {
		return nil
	}
	d.Allowed += DrawnSlice
	return o.drawn
}
