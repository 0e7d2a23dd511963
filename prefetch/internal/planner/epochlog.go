package planner

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch"
)

// epochLog splits the counters of a data set by epoch.
type epochLog struct {
	ended []prefetch.EpochReport // the latest, oldest first
	start prefetch.EpochReport   // the counters when the current epoch began
}

// counters returns the data set's totals, with the number of its current epoch.
func (s *dataSet) counters() prefetch.EpochReport {
	return prefetch.EpochReport{Number: s.epochs.Number, Opens: s.opens, Hits: s.hits, Read: s.read, Waited: s.waited}
}

// end closes the current epoch at the given totals.
func (l *epochLog) end(totals prefetch.EpochReport) {
	if len(l.ended) == prefetch.MaxEpochReports-1 {
		l.ended = slices.Delete(l.ended, 0, 1)
	}
	l.ended, l.start = append(l.ended, l.current(totals)), totals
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
