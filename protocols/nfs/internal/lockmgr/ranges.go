package lockmgr

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// ranges are one owner's locks on one file. They are sorted and do not overlap.
type ranges []fabric.Lock

// without returns the ranges after l's bytes were unlocked.
func (all ranges) without(l fabric.Lock) (out ranges) {
	for _, x := range all {
		if x.Start < l.Start {
			left := x
			left.End = min(x.End, l.Start-1)
			out = append(out, left)
		}
		if x.End > l.End {
			x.Start = max(x.Start, l.End+1)
			out = append(out, x)
		}
	}
	return out
}

// with returns the ranges after l was taken. Neighbors of the same mode are merged, as they are at the hub, whose limit
// on a file's locks therefore bounds the list.
func (all ranges) with(l fabric.Lock) (out ranges) {
	all = append(all.without(l), l)
	slices.SortFunc(all, func(a, b fabric.Lock) int { return cmp.Compare(a.Start, b.Start) })
	for _, x := range all {
		if n := len(out); n > 0 && out[n-1].Exclusive == x.Exclusive && out[n-1].End+1 == x.Start {
			out[n-1].End = x.End
			continue
		}
		out = append(out, x)
	}
	return out
}

// split divides l's bytes into the parts that are locked and the gaps between them.
func (all ranges) split(l fabric.Lock) (locked, gaps ranges) {
	gaps = ranges{l}
	for _, x := range all {
		if x.Start <= l.End && l.Start <= x.End {
			x.Start, x.End = max(x.Start, l.Start), min(x.End, l.End)
			locked, gaps = append(locked, x), gaps.without(x)
		}
	}
	return locked, gaps
}
