package planner

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch"
)

// epochLog splits the counters of a data set by epoch.
type epochLog struct {
	ended []prefetch.EpochReport // the latest, oldest first
	start prefetch.EpochReport   // the counters when the current epoch began

	shuffle    lastShuffle
	correction int // what shuffles have added to the number of epochs that repeated files show
}

// lastShuffle tells a job's epochs by its sampler's order. Repeated files are a worse sign: validation repeats them within
// an epoch, and one of many nodes sees few in a new one.
type lastShuffle struct {
	order   *schedule // nil if none is known
	nearEnd bool      // it stays set, since chance matches of the next epoch move the order's position back
	ended   bool      // the next epoch has been counted
	since   int       // visits to its files since it last matched
}

// beginsEpoch takes a visit. matched is the schedule that took it, if any, and repeats is set if repeated files show a new epoch.
func (l *lastShuffle) beginsEpoch(file int32, matched *schedule, repeats bool) (begins bool) {
	shuffled := matched != nil && matched.found != nil && matched.found.Shuffled && !matched.mayBeHeldOut()
	switch {
	case l.order == nil:
		begins = repeats
	case matched == l.order:
		l.since = 0
		l.nearEnd = l.nearEnd || matched.Remaining() <= matched.Matched()/8
		return false
	case !l.order.Has(file): // validation
		return false
	case !l.ended:
		begins = repeats || l.nearEnd && (shuffled || l.order.Dormant())
		l.ended = begins
	}
	l.since++
	deserted := l.order == nil || l.since > min(maxAbsence, l.order.Matched()/2)
	switch {
	case shuffled && deserted:
		*l = lastShuffle{order: matched}
	case l.order != nil && l.since > l.order.Matched()/2: // repeats no longer belong to the start of this epoch
		*l = lastShuffle{}
	}
	return begins
}

// logVisit closes the current epoch if a visit begins the next. before has the counters from before the models saw it.
func (s *dataSet) logVisit(before prefetch.EpochReport, file int32, matched *schedule) {
	l := &s.byEpoch
	if last := l.shuffle.order; last != nil && int(s.seq-last.lastMatch) > len(s.files) { // longer than any validation
		l.shuffle = lastShuffle{}
	}
	repeats := s.counters().Number > before.Number
	if repeats {
		l.correction--
	}
	if l.shuffle.beginsEpoch(file, matched, repeats) {
		l.correction++
		before.Opens, before.Hits = before.Opens-1, before.Hits-1 // this visit belongs to the new epoch
		l.end(before)
	}
}

// counters returns the data set's totals, with the number of its current epoch.
func (s *dataSet) counters() prefetch.EpochReport {
	number := s.epochs.Number + s.byEpoch.correction
	return prefetch.EpochReport{Number: number, Opens: s.opens, Hits: s.hits, Read: s.read, Waited: s.waited}
}

// end closes the current epoch at the given totals.
func (l *epochLog) end(totals prefetch.EpochReport) {
	l.ended, l.start = keepLatest(l.ended, l.current(totals), prefetch.MaxEpochReports-1), totals
}

func (l *epochLog) current(totals prefetch.EpochReport) prefetch.EpochReport {
	return prefetch.EpochReport{
		Number: totals.Number, Opens: totals.Opens - l.start.Opens,
		Read: totals.Read - l.start.Read, Waited: totals.Waited - l.start.Waited,
		Hits: max(0, totals.Hits-l.start.Hits), // a file of the epoch before may have missed since
	}
}

func (l *epochLog) report(totals prefetch.EpochReport) []prefetch.EpochReport {
	return append(slices.Clone(l.ended), l.current(totals))
}
