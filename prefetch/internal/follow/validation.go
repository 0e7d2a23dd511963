package follow

import (
	"math/bits"

	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// Between its epochs a job reads validation files, which often lie among the others but are in no known order. Such
// visits do not speak against the orders, and they are expected again after the next epoch.

const (
	// minValidation is the fewest visits that count as a validation pass, and maxValidation the most that are remembered.
	minValidation = 8
	maxValidation = 1 << 20
)

// validation follows the visits to files that no order of training has.
type validation struct {
	visits []int32 // since the middle of the last epoch
	run    int     // visits in a row that no schedule had
	recent uint32  // one bit per recent visit that no schedule had
}

func (v *validation) add(file int32) {
	if len(v.visits) < maxValidation {
		v.visits = append(v.visits, file)
	}
}

// unexplained reports whether many recent visits were to files that no schedule has.
func (v *validation) unexplained() bool { return bits.OnesCount32(v.recent) > 4 }

// matched takes a visit that a schedule expected.
func (v *validation) matched(sched *schedule, file int32) {
	v.run = 0
	v.recent <<= 1
	if sched.validation {
		v.add(file)
	}
}

// staysInForce takes a visit that no schedule expected, and reports whether the schedules stay in force. They do for a file
// that none of them has, until the job has stayed away for longer than they are.
func (o *Orders) staysInForce(s *Set, file int32) bool {
	v := &o.validation
	v.recent <<= 1
	length := 0
	for _, sched := range o.list {
		if sched.Has(file) && !sched.validation {
			o.resumeTraining()
			return false
		}
		length += sched.Len()
	}
	if length == 0 {
		return false
	}
	v.add(file)
	v.recent |= 1
	v.run++
	if v.run == minValidation && s.Epochs.Number == 1 {
		o.guessValidation(s)
	}
	return v.run <= length
}

// resumeTraining begins a new sample if the present one is a validation pass, since a seed shows in an epoch's first visits.
func (o *Orders) resumeTraining() {
	if o.validation.run >= max(4*minValidation, len(o.sample)*3/4) {
		o.validation.run = 0
		o.startOver()
	}
}

// guessValidation takes the files that the first epoch has left over as the validation set, if they are few.
func (o *Orders) guessValidation(s *Set) {
	left := s.Files - s.Epochs.Visited
	areFew := left <= s.Epochs.Visited/2
	fitIntoCache := int64(left)*s.MeanSize <= s.Share
	if left == 0 || !areFew || !fitIntoCache {
		return
	}
	files := make([]int32, 0, left)
	for n := range int32(s.Files) {
		if !s.Epochs.Read(n) {
			files = append(files, n)
		}
	}
	o.expectValidation(s, files, nil).Seek(0, len(files)) // in any order
}

// repeatValidation expects the last validation pass again after an epoch that is half over.
func (o *Orders) repeatValidation(s *Set, epoch *schedule) {
	if visits := o.validation.visits; len(visits) >= minValidation {
		o.expectValidation(s, visits, epoch)
	}
	o.validation.visits = nil
	for _, sched := range o.list {
		if sched.validation && sched.Matched() == 0 && sched.prev == nil { // some jobs validate only every few epochs
			sched.prev = epoch
		}
	}
}

func (o *Orders) expectValidation(s *Set, files []int32, after *schedule) *schedule {
	o.removeIf(func(old *schedule) bool { return old.validation })
	sched := &schedule{Schedule: order.NewSchedule(files, s.Files), validation: true, prev: after}
	o.list = append(o.list, sched)
	return sched
}
