package readahead

import "time"

const (
	// maxStreams is the number of streams that can be followed in one file.
	maxStreams = 64
	// These bound how far from a stream's end a read may begin to be part of it.
	minTolerance, maxTolerance = 256 << 10, 16 << 20
	// maxOverlap is the page that two neighbouring samples share.
	maxOverlap = 4 << 10
	// maxPause is for how long after its last read a stream counts as recent.
	maxPause = 2 * time.Second
)

// bucket holds the streams of the files that have one hash. A stream with inode 0 is unused.
type bucket []stream

// add returns the stream of a read, with the read in it.
func (b *bucket) add(r Read) *stream {
	s := b.find(r)
	before := s.next
	s.next, s.last = max(s.next, r.Off+r.Len), r.At
	s.run, s.recent = min(s.run+r.Len, s.next-s.start), s.recent+r.Len
	s.reads++
	for i := range *b {
		if other := &(*b)[i]; other.ino == s.ino && other.start >= before && s.meets(other) {
			s.absorb(other)
		}
	}
	return s
}

// find returns the stream that a read continues, or else starts one, if need be in place of the least recently used.
func (b *bucket) find(r Read) *stream {
	var best, oldest *stream
	var nearest int64
	for i := range *b {
		s := &(*b)[i]
		if oldest == nil || s.last < oldest.last || s.ino == 0 {
			oldest = s
		}
		continues := s.ino == r.Ino && s.takes(r)
		if gap := max(r.Off-s.next, s.next-r.Off); continues && (best == nil || gap < nearest) {
			best, nearest = s, gap
		}
	}
	if best != nil {
		return best
	}
	if oldest == nil || oldest.ino != 0 && len(*b) < maxStreams {
		*b = append(*b, stream{})
		oldest = &(*b)[len(*b)-1]
	}
	*oldest = stream{ino: r.Ino, start: r.Off, next: r.Off, began: r.At, since: r.At}
	return oldest
}

// crowded reports whether a file has so many recent streams that two reads may adjoin by chance.
func (b *bucket) crowded(r Read) bool {
	recent := 0
	for i := range *b {
		if s := &(*b)[i]; s.ino == r.Ino && r.At.Sub(s.last) < maxPause {
			recent++
		}
	}
	return recent > maxStreams/4
}

// holes returns the bytes that the stream's readers have passed and not read.
func (s *stream) holes() int64 { return s.next - s.start - s.run }

// takes reports whether a read belongs to the stream.
func (s *stream) takes(r Read) bool {
	if r.Off >= s.next-maxOverlap && r.Off > s.start && r.Off+r.Len > s.next {
		return s.mayLeap(r.Off-s.next, r.Len)
	}
	// A request may be behind the stream only if it fills a hole that a later request left.
	return r.Off > s.start && r.Len <= s.holes() && s.next-r.Off <= min(max(minTolerance, 2*r.Len, s.run/2), maxTolerance)
}

// mayLeap reports whether the stream may skip some bytes to read others. A reader that skips more than a quarter of what it
// passes is striding, not streaming.
func (s *stream) mayLeap(skipped, read int64) bool {
	return skipped <= maxTolerance && 3*(s.holes()+skipped) <= s.run+read
}

// meets reports whether s has reached the start of a stream that runs beside it. One that is far ahead has a reader of its own.
// One that had ended before s began was left by a reader that goes backwards, or shuffles blocks.
func (s *stream) meets(other *stream) bool {
	reached := other.start > s.start && other.start <= s.next
	runsBeside := other.next-s.next <= maxTolerance && other.last >= s.began
	return reached && runsBeside
}

// absorb makes one stream of s and another that begins within it.
func (s *stream) absorb(other *stream) {
	s.next = max(s.next, other.next)
	s.run = min(s.run+other.run, s.next-s.start)
	s.recent += other.recent
	s.reads += other.reads
	*other = stream{}
}
