package planner

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
)

// epochLog splits the counters of a data set by epoch.
type epochLog struct {
	ended []prefetch.EpochReport // the latest, oldest first
	start prefetch.EpochReport   // the counters when the current epoch began

	shuffle    follow.LastShuffle // tells epochs by the sampler's order
	correction int                // what shuffles have added to the number of epochs that repeated files show
}

// logVisit closes the current epoch if a visit begins the next. before has the counters from before the models saw it.
func (ob *observer) logVisit(s *dataSet, before prefetch.EpochReport, file int32, matched follow.Match) {
	l := &s.byEpoch
	repeats := s.counters().Number > before.Number
	if repeats {
		l.correction--
	}
	if l.shuffle.BeginsEpoch(new(s.forOrders()), file, matched, repeats) {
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
	l.ended, l.start = recent.Append(l.ended, l.current(totals), prefetch.MaxEpochReports-1), totals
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
