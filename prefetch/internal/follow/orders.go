package follow

import (
	"math/bits"
	"slices"

	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// schedule is one epoch of a job whose order is known. It is exactly one of three things: a plan, which has a job and a presence;
// an inferred order, which has found; or a validation pass.
type schedule struct {
	*order.Schedule
	job        string       // of a plan
	presence   *presence    // of that job
	found      *order.Found // of an inferred order
	prev       *schedule    // the epoch before, until this one has begun
	followed   bool         // the epoch after is known, or cannot be predicted
	halfOver   bool         // lookBeyond has done what is due in the middle of an epoch
	validation bool         // it is a pass between two epochs
	missed     int          // visits by its own readers that it did not expect
	backwards  int          // visits to a position before their thread's last
	lastMatch  uint32       // the data set's count of visits when it last expected one
	unit       int32        // the next unit to consider in the file that Peek returns
}

func (o *schedule) planned() bool { return o.found == nil && !o.validation }

// shuffled reports whether the order was inferred, and is not index order.
func (o *schedule) shuffled() bool { return o.found != nil && o.found.Shuffled }

// inIndexOrder reports whether the order was inferred, and is not shuffled.
func (o *schedule) inIndexOrder() bool { return o.found != nil && !o.found.Shuffled }

// over reports whether the job has finished or left the order.
func (o *schedule) over() bool { return o.Dormant() || o.Matched() > 0 && o.Remaining() == 0 }

// waiting reports whether the job has yet to get to the order, and so may never do.
func (o *schedule) waiting() bool { return o.prev != nil || o.validation && o.Matched() == 0 }

// movingWindow reports whether what was taken for index order draws from a window: it skips files and repeats others.
// A loader's workers never go backwards, so fewer gaps are proof enough where threads do.
func (o *schedule) movingWindow() bool {
	if !o.inIndexOrder() {
		return false
	}
	goesBack, leavesOrder := o.backwards > 1+o.Matched()/32, o.missed > 8+o.Matched()/6
	hasGaps := o.Sparse() || goesBack && o.HasGaps()
	return hasGaps || leavesOrder
}

// coincidental reports whether the threads that match an inferred order keep leaving it again, as random readers do.
func (o *schedule) coincidental() bool {
	return o.found != nil && o.missed > 16+o.Matched()/4 && o.backwards > 1+o.Matched()/8
}

// offset returns the visits until the schedule begins.
func (o *schedule) offset() (visits int) {
	for prev := o.prev; prev != nil && !prev.Dormant(); prev = prev.prev {
		visits += prev.Remaining()
	}
	return visits
}

// Orders holds a data set's schedules and the search for more. The zero value is ready.
type Orders struct {
	list    []*schedule // the oldest first
	indexes [][]int32   // the ways in which a loader may number the files
	seeds   []uint32    // found recently, the newest last
	repeats bool        // the job uses the same seed in every epoch

	numbering []int32 // the job's own, if it was learned; the last of indexes

	windowVisits int    // for so many more, index order is taken for the moving window that it last was
	strays       uint32 // one bit per recent visit that went against the schedules
	validation   validation
	readers      map[uint32]*reader // by process
	inquiry
}

// Trusted reports whether a schedule explains the job, so that the epoch model is not needed.
func (o *Orders) Trusted() bool {
	explains := func(s *schedule) bool {
		believed := s.Trusted() && !s.abandoned()
		return believed && s.offset() == 0 && s.Remaining() > 0
	}
	return !o.validation.unexplained() && o.fewStrays() && slices.ContainsFunc(o.list, explains)
}

// fewStrays reports whether nearly all of the latest visits kept to the schedules.
func (o *Orders) fewStrays() bool { return bits.OnesCount32(o.strays) <= 4 }

// Lost reports whether most of the latest visits went against the schedules.
func (o *Orders) Lost() bool { return bits.OnesCount32(o.strays) > 16 }

// Len returns the number of schedules.
func (o *Orders) Len() int { return len(o.list) }

// Any reports whether there is a schedule, even one that nobody follows.
func (o *Orders) Any() bool { return len(o.list) > 0 }

// Forget removes all schedules, and forgets the sample and that searches have failed.
func (o *Orders) Forget() {
	o.Clear()
	o.startOver()
}

// Clear removes all schedules.
func (o *Orders) Clear() { o.list = nil }

// InUse reports whether a job may be following an inferred order or, if plans is set, a plan.
func (o *Orders) InUse(plans bool) bool {
	return slices.ContainsFunc(o.list, func(s *schedule) bool {
		counts := s.found != nil || plans && s.planned()
		return counts && !s.Dormant()
	})
}

// OnePass reports whether the files are being read for the first time and in index order, as a backup would.
func (o *Orders) OnePass(epochs *epoch.Tracker) bool {
	onlyIndexOrder := len(o.list) == 1 && o.list[0].inIndexOrder()
	return epochs.Number == 1 && onlyIndexOrder && epochs.Regular()
}

// MovingWindow reports whether index order has lately turned out to be a window that moves through the files.
func (o *Orders) MovingWindow() bool { return o.windowVisits > 0 }

// Unexplained reports whether many recent visits were to files that no schedule has.
func (o *Orders) Unexplained() bool { return o.validation.unexplained() }

// EpochVisits returns how many visits this node makes in the epochs that are in progress.
func (o *Orders) EpochVisits() (visits int) {
	for _, sched := range o.list {
		if sched.offset() == 0 && !sched.over() {
			local, all := sched.Ranks()
			visits += sched.Len() * local / all
		}
	}
	return visits
}

// KnowsSeed reports whether the job is following a shuffle that was inferred.
func (o *Orders) KnowsSeed() bool {
	return slices.ContainsFunc(o.list, func(s *schedule) bool { return s.shuffled() && !s.Dormant() })
}

// Lanes returns how many schedules are being read side by side, as those of a job's ranks are.
func (o *Orders) Lanes() (n int) {
	for _, s := range o.list {
		if s.offset() == 0 && !s.over() && !s.validation {
			n++
		}
	}
	return max(1, n)
}

// Remaining returns the visits left in the epochs that have begun.
func (o *Orders) Remaining() (visits int) {
	for _, s := range o.list {
		if !s.waiting() && !s.Dormant() {
			visits = max(visits, s.Remaining())
		}
	}
	return visits
}

// NextUse returns the visits until any schedule reads a file, or Never.
func (o *Orders) NextUse(file int32) (visits int) {
	visits = Never
	for _, s := range o.list {
		if d, ok := s.Distance(file); ok && !s.Dormant() {
			visits = min(visits, s.offset()+d)
		}
	}
	return visits
}

func (o *Orders) remove(gone *schedule) {
	o.list = slices.DeleteFunc(o.list, func(s *schedule) bool { return s == gone })
	for _, s := range o.list {
		if s.prev == gone {
			s.prev = gone.prev
		}
	}
}

// removeIf removes all schedules that meet a condition, the oldest first.
func (o *Orders) removeIf(gone func(*schedule) bool) {
	for i := slices.IndexFunc(o.list, gone); i >= 0; i = slices.IndexFunc(o.list, gone) {
		o.remove(o.list[i])
	}
}

// predictedFrom returns the inferred epoch that follows another and has not begun, or nil.
func (o *Orders) predictedFrom(epoch *schedule) *schedule {
	for _, s := range o.list {
		if s.prev == epoch && s.found != nil && s.Matched() == 0 {
			return s
		}
	}
	return nil
}

// giveUp removes an inferred order that nobody follows, and the next epoch that was predicted from it.
func (o *Orders) giveUp(gone *schedule) {
	if next := o.predictedFrom(gone); next != nil {
		o.remove(next)
	}
	o.remove(gone)
}

// expecting returns the schedule that expects a reader's visit, or nil. One rank's next epoch must not take the last
// visits of another's present one, so the schedules that are due come first, and of those the reader's own.
// Of two plans, that which is nearer to the file is the likelier.
func (o *Orders) expecting(r *reader, file int32) (best *schedule, position int) {
	bestRank := 0
	for _, sched := range o.list {
		pos, ok := r.expectedBy(sched, file)
		if !ok {
			continue
		}
		beforeHeldOut := sched.mayBeHeldOut() && pos < sched.found.Start
		if beforeHeldOut && r.order != sched {
			continue
		}
		offset, rank := sched.offset(), 2
		own := r.order != nil && (sched == r.order || sched.prev == r.order)
		farOff := offset > max(32, sched.Len()/8)
		doubted := r.doubt > 0 && r.process != 0
		if farOff || doubted && !sched.Near(pos) {
			continue
		}
		if offset == 0 {
			rank++
		}
		if own && r.process != 0 && sched.found != nil {
			rank += 2
		}
		if sched.abandoned() {
			rank = 1
		}
		tiedPlans := rank == bestRank && sched.planned() && best.planned()
		nearer := tiedPlans && sched.presence != best.presence && sched.Apart(pos) <= best.Apart(position)
		if rank > bestRank || nearer {
			best, position, bestRank = sched, pos, rank
		}
	}
	return best, position
}

// advance takes a visit that a schedule expected.
func (o *Orders) advance(s *Set, sched *schedule, n int32) {
	sched.lastMatch = s.Visits
	if sched.Trusted() {
		s.Effects.Foretold(n, sched.planned())
	}
	o.validation.matched(sched, n)
	if sched.validation { // the epoch before it stays, since its job's next plan follows that
		if sched.offset() == 0 {
			sched.prev = nil
		}
		return
	}
	for sched.prev != nil && sched.Matched() >= 8 && s.Visits-sched.prev.lastMatch >= 8 {
		o.remove(sched.prev)
	}
	if sched.found != nil && s.Visits%maxAbsence == 0 {
		o.removeDeserted(s)
	}
	if !s.Records && sched.movingWindow() {
		o.windowVisits = s.Files / 2
		o.giveUp(sched)
		return
	}
	if sched.coincidental() {
		o.giveUp(sched)
		return
	}
	if sched.Trusted() && o.fewStrays() && len(o.sample) > 0 {
		o.restartSample(nil)
	}
	if sched.prev == nil {
		o.lookBeyond(s, sched)
	}
}

// earlyMatches is how many visits a trusted order needs before its next epoch is predicted. The sooner that is known, the
// more of its first files can be kept instead of fetched.
const earlyMatches = 64

// lookBeyond queues what follows an epoch that is in progress.
func (o *Orders) lookBeyond(s *Set, sched *schedule) {
	halfOver := sched.Matched() >= min(1024, sched.Remaining())
	if halfOver || sched.Trusted() && sched.Matched() >= earlyMatches {
		o.predictNextEpoch(s, sched)
	}
	if !halfOver || sched.halfOver {
		return
	}
	sched.halfOver = true
	if next := o.predictedFrom(sched); next != nil {
		next.Follow(sched.Schedule) // the ranks are better known by now
	}
	o.repeatValidation(s, sched)
}

// Visit matches a visit against the schedules, after Note and the data set's Epochs have seen it. If the visit began a new
// epoch, begun has that epoch's files so far.
func (o *Orders) Visit(s *Set, v order.Visit, begun []int32) Match {
	n, r := v.File, o.readerOf(s, v)
	o.strays <<= 1
	o.windowVisits = max(0, o.windowVisits-1)
	sched, pos := o.expecting(r, n)
	if sched != nil {
		r.judge(true)
	}
	if sched != nil && (sched.found == nil || !r.stranger()) {
		if r.oneWorker() && r.order == sched && pos < r.position {
			sched.backwards++
		}
		r.order, r.position, r.strayed = sched, pos, 0
		if sched.planned() {
			s.Effects.Reached(sched.Schedule, pos)
		}
		sched.Read(pos)
		o.heldOutRun = 0
		o.notePresence(sched, n, s.Now)
		o.advance(s, sched, n)
		return Match{sched}
	}
	if sched == nil {
		if inForce := o.staysInForce(s, n); !inForce {
			o.missOrders(s, r)
			o.skipInPlans(s, n)
		}
	}
	r.strayed++
	heldOut := o.takeHeldOut(s, n)
	switch {
	case heldOut && begun != nil:
		o.restartSample(nil)
	case heldOut:
	case begun != nil:
		o.restartSample(begun)
	case len(o.sample) < maxSample:
		o.sample = append(o.sample, v)
	}
	o.search(s)
	if !heldOut {
		o.searchReader(s, r)
	}
	return Match{}
}

// maxAbsence is for how many visits of other jobs an order's own readers may pause.
const maxAbsence = 128

// removeDeserted gives up an inferred order that was begun and is no longer read, although another is.
func (o *Orders) removeDeserted(s *Set) {
	deserted := func(o *schedule) bool {
		begun := o.prev == nil && o.Matched() > 0
		return o.found != nil && begun && s.Visits-o.lastMatch > 2*maxAbsence
	}
	if i := slices.IndexFunc(o.list, deserted); i >= 0 {
		o.giveUp(o.list[i])
	}
}

// missOrders takes a visit that no schedule expected. That of a stranger speaks only against those that nobody follows,
// and against plans, which take its matches too.
func (o *Orders) missOrders(s *Set, r *reader) {
	o.strays |= 1
	for _, sched := range o.list {
		deserted := int(s.Visits-sched.lastMatch) > min(maxAbsence, s.Files/16)
		speaksAgainst := !r.stranger() || deserted || sched.planned()
		if speaksAgainst && sched.offset() == 0 {
			sched.Miss()
		}
	}
	if r.order != nil && r.process != 0 && !r.stranger() {
		r.order.missed++
	}
	r.judge(false)
}

// predictNextEpoch queues the order that a sampler will use next: that of the following seed, or of the seed that
// it will draw.
func (o *Orders) predictNextEpoch(s *Set, sched *schedule) {
	if sched.found == nil || sched.followed || sched.found.Index >= len(o.indexes) {
		return
	}
	if !sched.found.Shuffled && s.Epochs.Number == 1 {
		return // one pass in index order may well be a backup
	}
	believed := sched.Trusted() || s.Records && !sched.found.Drawn
	if !believed || sched.mayBeHeldOut() {
		return
	}
	sched.followed = true
	o.remember(*sched.found)
	found := *sched.found
	found.Start = 0
	if found.Drawn {
		var known bool
		if found, known = found.Next(); !known {
			return
		}
	} else if !o.repeats {
		found.Seed++
	}
	if slices.ContainsFunc(o.list, func(other *schedule) bool { return other != sched && other.is(found) && other.Near(0) }) {
		return // some workers have begun it
	}
	next := &schedule{Schedule: order.NewSchedule(found.Files(o.indexes), s.Files), found: &found, prev: sched}
	next.Follow(sched.Schedule)
	o.list = append(o.list, next)
}
