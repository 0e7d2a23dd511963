package readahead

import (
	"cmp"
	"slices"
)

// A loader that shuffles blocks of a file, or skips some, reads each in order. A window that starts small and grows would be
// too short for the first half of every block, and reach far beyond its end. So a stream is expected to be as long as the
// file's earlier blocks.

const (
	// minBlock is the shortest block that limits a window.
	minBlock = 256 << 10
	// minBlocks is how many earlier blocks must be longer than a stream to tell its end.
	minBlocks = 2
)

// expectEnd sets the end of a stream by the median of the earlier blocks that are longer than it, or to 0 if they are too few.
func (b *bucket) expectEnd(s *stream) {
	var few [maxStreams]int64
	lengths := slices.DeleteFunc(b.blocksBefore(s, few[:0]), func(length int64) bool { return length <= s.next-s.start })
	if len(lengths) < minBlocks {
		s.block, s.end = 0, 0
		return
	}
	slices.Sort(lengths)
	s.block = lengths[len(lengths)/2]
	s.end = s.start + s.block
	for i := range *b { // workers share a block, and the one that has its start may not be the first to read
		other := &(*b)[i]
		endsAhead := other.ino == s.ino && other.end > s.next
		sameBlock := endsAhead && max(other.end-s.end, s.end-other.end) < s.block*7/8
		if sameBlock && other.beside(s) {
			s.end = min(s.end, other.end)
			other.end = s.end
		}
	}
}

// blocksBefore appends the lengths of the separate parts of its file that were read before a stream began.
func (b *bucket) blocksBefore(s *stream, lengths []int64) []int64 {
	var few [maxStreams]*stream
	rest := few[:0]
	for i := range *b {
		if other := &(*b)[i]; other.ino == s.ino && other != s {
			rest = append(rest, other)
		}
	}
	slices.SortFunc(rest, func(a, b *stream) int { return cmp.Compare(a.start, b.start) })
	for len(rest) > 0 {
		block := *rest[0]
		for ; len(rest) > 0 && rest[0].start <= block.next+maxOverlap && rest[0].beside(&block); rest = rest[1:] {
			block.next, block.last = max(block.next, rest[0].next), max(block.last, rest[0].last)
		}
		if block.last < s.began {
			lengths = append(lengths, block.next-block.start)
		}
	}
	return lengths
}

// beside reports whether two streams were read at about the same time.
func (s *stream) beside(other *stream) bool {
	return s.began.Sub(other.last) < maxPause && other.began.Sub(s.last) < maxPause
}

// overran reports whether the stream has clearly passed its expected end. The kernel's own read-ahead takes it a little beyond.
func (s *stream) overran() bool { return s.end > 0 && s.next > s.end+min(s.block/4, 2*firstWindow) }

// fitToBlock returns the window of a stream, given that of one whose end is not known.
func (s *stream) fitToBlock(window int64) int64 {
	if s.block < minBlock {
		return window
	}
	return max(0, min(max(window, minWindow), s.end-s.next))
}
