package planner

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/prefetch/internal/follow"
)

// limit returns the bytes that may be held after a fetch for a data set. Urgent fetches may reach into the margin
// that Space leaves for misses. For large files the others leave them more, or each miss would displace something.
func (rt *retainer) limit(s *dataSet, urgent bool) int64 {
	switch {
	case urgent:
		return rt.space + rt.space/32
	case s.largeFiles():
		return rt.space - min(rt.link.Window(true), rt.space/16)
	}
	return rt.space
}

// looseRoom returns the bytes that may be held of files outside data sets. Bulk wants may take half of the space, and
// must not take that of read-ahead.
func (rt *retainer) looseRoom() int64 {
	if rt.catalog.loose.bulkBytes > 0 {
		return rt.space * 3 / 4
	}
	return rt.space / 4
}

// divideSpace gives each data set a share of the space in proportion to its worth, but no more than its size.
func (rt *retainer) divideSpace() {
	var few [maxSets]*dataSet
	open := append(few[:0], rt.catalog.sets...)
	left := max(0, rt.space-rt.catalog.loose.heldBytes)
	for len(open) > 0 {
		total := 0.0
		for _, s := range open {
			total += rt.worth(s)
		}
		for _, s := range open {
			s.share = int64(float64(left) * rt.worth(s) / total)
		}
		i := slices.IndexFunc(open, func(s *dataSet) bool { return s.bytes <= s.share })
		if i < 0 {
			return
		}
		open[i].share = open[i].bytes
		left -= open[i].bytes
		open = slices.Delete(open, i, i+1)
	}
}

// worth returns what it would cost a data set's job if its recent visits had all missed, in round trips. Under load, a third of
// the link's window takes about as long as one. A known order hides most of the delay, but its bytes still need the link.
func (rt *retainer) worth(s *dataSet) float64 {
	delay := 1.0
	if s.forecast().Trusted() {
		delay = 0.2
	}
	return (s.pace.weight + 1) * s.pressure() * (delay + 3*float64(s.meanSize())/float64(rt.link.Window(false)))
}

// horizon is how soon a read must be expected for its fetch to be urgent.
func (rt *retainer) horizon() time.Duration { return 6 * rt.link.Latency() }

// soon returns how many of the next visits of each schedule are urgent.
func (rt *retainer) soon(s *dataSet) int {
	byTime := rt.horizon() / max(s.pace.interval, 10*time.Microsecond)
	mean := s.meanSize()
	return max(2, int(min(int64(byTime), 4*rt.link.Window(true)/mean, rt.space/4/mean))/s.forecast().Lanes())
}

// reach returns within how many visits a file must be read to be worth keeping.
func (rt *retainer) reach(s *dataSet) int {
	return s.forecast().Reach(follow.Budget{Soon: rt.soon(s), Share: s.share, MeanSize: s.meanSize()})
}
