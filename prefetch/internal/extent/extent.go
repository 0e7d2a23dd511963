// Package extent has the arithmetic of byte ranges that the planner and the models share.
package extent

import (
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	// MinPage is the smallest page of any kernel. A kernel reads whole pages.
	MinPage = 4 << 10
	// SmallRequest is the most that a kernel asks for at a time when it does not read ahead, unless a page is larger.
	SmallRequest = 32 << 10
	// ChunkSlack is what a range costs the link and the cache beyond its length, since its ends lie inside chunks.
	ChunkSlack = 64 << 10
	// FetchedAtOnce is the size up to which a spoke fetches a whole file with its lookup or its first read.
	FetchedAtOnce = 256 << 10
	// WholeFile is the size up to which a file is fetched as one unit.
	WholeFile = 1 << 20
	// LargeFile is the smallest file in which jumps are followed, and MaxJump the longest read that counts as one.
	LargeFile, MaxJump = 16 << 20, 4 << 20
)

// IsSmallRequest reports whether a kernel with pages of some size makes a read of that length when it does not read ahead.
func IsSmallRequest(length, page int64) bool { return length <= max(SmallRequest, page) }

// IsTable reports whether a query may fetch only some columns of a file. A smaller Parquet file arrives whole.
func IsTable(kind prefetch.Kind, size int64) bool {
	return kind == prefetch.Parquet && size > FetchedAtOnce
}

// Range is part of a file.
type Range struct {
	Ino      fabric.Ino
	Off, Len int64
}

// End returns the offset after the last byte.
func (r Range) End() int64 { return r.Off + r.Len }

// Middle returns the offset of the middle byte.
func (r Range) Middle() int64 { return r.Off + r.Len/2 }

// Pages returns the whole pages that have a range, in a file of some size.
func (r Range) Pages(page, size int64) Range {
	off := r.Off &^ (page - 1)
	return Range{Ino: r.Ino, Off: off, Len: min((r.End()+page-1)&^(page-1), size) - off}
}

// Covers reports whether a range has the middle of a row. Its ends are also read with its neighbours.
func (r Range) Covers(row Range) bool { return r.Off <= row.Middle() && row.Middle() < r.End() }

// SampleLength returns the length of the jump that has the median byte, which the short reads of an index do not affect.
func SampleLength(jumps []Range) int64 {
	lengths := make([]int64, len(jumps))
	var total, sum int64
	for i, jump := range jumps {
		lengths[i] = jump.Len
		total += jump.Len
	}
	slices.Sort(lengths)
	for _, length := range lengths {
		sum += length
		if 2*sum >= total {
			return length
		}
	}
	return 0
}

// EvenlySpaced returns those of the sorted samples that have a neighbour at the usual distance, and that distance.
// Distances may differ by a page.
func EvenlySpaced(samples []Range, page int64) (even []Range, stride float64) {
	if len(samples) < 2 {
		return nil, 0
	}
	gaps := make([]int64, len(samples)-1)
	for i := range gaps {
		gaps[i] = samples[i+1].Off - samples[i].Off
	}
	median := slices.Sorted(slices.Values(gaps))[len(gaps)/2]
	var sum, count int64
	for i, gap := range gaps {
		if max(gap-median, median-gap) <= page {
			even = append(even, samples[i], samples[i+1])
			sum += gap
			count++
		}
	}
	return slices.Compact(even), float64(sum) / float64(count)
}

// Set is ranges of one file that do not touch each other, by offset.
type Set []Range

// Add merges a range into the set, and reports whether it touches none.
func (set *Set) Add(r Range) bool {
	all := *set
	first := sort.Search(len(all), func(i int) bool { return all[i].End() >= r.Off })
	last := sort.Search(len(all), func(i int) bool { return all[i].Off > r.End() })
	if first < last {
		off := min(r.Off, all[first].Off)
		r = Range{Ino: r.Ino, Off: off, Len: max(r.End(), all[last-1].End()) - off}
	}
	*set = slices.Replace(all, first, last, r)
	return first == last
}

// At returns the range that has an offset, or an empty range at that offset.
func (set Set) At(off int64) Range {
	if i := sort.Search(len(set), func(i int) bool { return set[i].End() > off }); i < len(set) && set[i].Off <= off {
		return set[i]
	}
	return Range{Off: off}
}

// GapFrom returns the first offset from off on that is in no range.
func (set Set) GapFrom(off int64) int64 { return set.At(off).End() }
