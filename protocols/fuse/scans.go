package fuse

import "os"

const (
	// minScan is how many windows must have been read in a row before the mount reads ahead.
	minScan = 64
	// maxAhead is the most that it reads ahead. It never takes more than a quarter of what the scan has read.
	maxAhead = 4 << 20
	// largeRequest is the size from which the kernel's own requests cost less CPU time than the stores that would replace them.
	largeRequest = narrowKiB << 10
)

// scan is bytes that the kernel has asked for in a row, or was given ahead.
type scan struct {
	start, end int64
	bytes      int64 // between start and end, without the gaps
	asked      int64 // where the last request that extended it began
}

// scans follows the requests for one file. The scan that was continued last comes first.
type scans [16]scan

// next takes a request of a reader with the given window, and returns the range to read ahead, which is mostly empty.
func (all *scans) next(off, length, window int64) (from, to int64) {
	// Beyond a request that it waits for, the kernel may have sent two more. They arrive in any order.
	pending := 2 * max(length, window)
	s := all.find(off, pending)
	s.bytes += length
	if off+length <= s.end {
		return 0, 0
	}
	s.asked = off
	s.end = off + length
	if length >= largeRequest || s.end-s.start < minScan*window {
		return 0, 0
	}
	if s.bytes+pending < (s.end-s.start)*7/8 { // the gaps are not requests that have yet to arrive: the reader skips them
		s.start, s.bytes = off, length
		return 0, 0
	}
	from = s.end + pending
	to = from + wholePages(min((s.end-s.start)/4, maxAhead))
	for _, other := range all[1:] { // the kernel has their pages, or has locked them
		if other.start >= off {
			to = min(to, other.start)
		} else if other.asked >= off {
			to = min(to, other.asked)
		}
	}
	if to <= from {
		return 0, 0
	}
	s.end = to
	s.bytes += to - from
	return from, to
}

// find returns the scan that a request belongs to, or else starts one in place of the oldest.
func (all *scans) find(off, tolerance int64) *scan {
	place, found := len(all)-1, scan{start: off, end: off, asked: off}
	for i, s := range all {
		if s.asked-tolerance <= off && off <= s.end+tolerance {
			place, found = i, s
			break
		}
	}
	copy(all[1:], all[:place])
	all[0] = found
	return &all[0]
}

func wholePages(bytes int64) int64 { return bytes - bytes%int64(os.Getpagesize()) }
