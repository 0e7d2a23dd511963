package planner

import (
	"slices"
	"sort"
)

// rangeSet is ranges of one file that do not touch each other, by offset.
type rangeSet []record

// add merges a range into the set, and reports whether it touches none.
func (set *rangeSet) add(r record) bool {
	all := *set
	first := sort.Search(len(all), func(i int) bool { return all[i].end() >= r.off })
	last := sort.Search(len(all), func(i int) bool { return all[i].off > r.end() })
	if first < last {
		off := min(r.off, all[first].off)
		r = record{r.ino, off, max(r.end(), all[last-1].end()) - off}
	}
	*set = slices.Replace(all, first, last, r)
	return first == last
}

// gapFrom returns the first offset from off on that is in no range.
func (set rangeSet) gapFrom(off int64) int64 {
	if i := sort.Search(len(set), func(i int) bool { return set[i].end() > off }); i < len(set) && set[i].off <= off {
		return set[i].end()
	}
	return off
}
