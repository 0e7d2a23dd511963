// Package order handles jobs whose order of files is known, from a plan or because the seed of the sampler was
// found. A Schedule follows the job through its order; a Search looks for the order.
package order

import (
	"math"
	"math/bits"
	"slices"
)

// Schedule is an order of files, the job's position in it, and the position up to which files were fetched.
// Loader workers run ahead of each other, so a visit matches any unread entry near the job's position.
type Schedule struct {
	files []int32 // by position
	first []int32 // by file: its first unread position, -1 if all are read, or absent
	again []int32 // by position: the next position of the same file, or -1; nil if no file repeats

	at        float64 // the middle of the positions being read
	front     float64 // the highest of them
	tolerance int     // how many positions from at a visit may lie and still match
	span      int     // over how many positions the visits were spread when the order was found; 0 for a plan
	next      int     // first position not yet offered by Peek
	failed    int     // the first position whose fetch has failed since the last visit, or the length of the order
	start     int     // where the job was first seen, or the first position that Pass has not given up
	matched   int     // visits
	misses    uint32  // one bit per recent visit that no schedule explained
	dormant   bool    // most recent visits were misses; see record
	ranks     ranks
	ahead     cluster // the latest visits that were far ahead of the job; see Skip
}

// absent marks a file that the order does not have.
const absent = -2

// disorder returns by how many positions the workers of a job are taken to differ, in an order of the given length.
func disorder(length int) int { return min(max(length/8, 32), 8192) }

// NewSchedule returns a Schedule at the start of an order. Files are numbered below n.
func NewSchedule(files []int32, n int) *Schedule {
	s := &Schedule{files: files, first: slices.Repeat([]int32{absent}, n), tolerance: disorder(len(files)), failed: len(files)}
	for pos := len(files) - 1; pos >= 0; pos-- {
		later := max(-1, s.first[files[pos]])
		if later >= 0 && s.again == nil {
			s.again = slices.Repeat([]int32{-1}, len(files))
		}
		if s.again != nil {
			s.again[pos] = later
		}
		s.first[files[pos]] = int32(pos)
	}
	return s
}

// Renumber gives each file f the number numbers[f], below n, and makes Peek start again at the job's position.
func (s *Schedule) Renumber(numbers []int32, n int) {
	files, first := make([]int32, len(s.files)), slices.Repeat([]int32{absent}, n)
	for pos, file := range s.files {
		files[pos] = numbers[file]
		first[numbers[file]] = s.first[file]
	}
	s.files, s.first, s.next = files, first, 0
}

// Has reports whether a file is anywhere in the order.
func (s *Schedule) Has(file int32) bool { return int(file) < len(s.first) && s.first[file] != absent }

// Seek moves to a position at which the job was seen, with its visits spread over span positions. The order is
// then beyond doubt, so far more disorder is tolerated while it is trusted.
func (s *Schedule) Seek(pos, span int) {
	s.at, s.front, s.next = float64(pos), float64(pos), pos
	s.start = pos
	s.span = max(span, min(disorder(len(s.files)), len(s.files)/6))
	s.tolerance = max(s.tolerance, 2*span, min(len(s.files)/3, 1<<15))
}

// Follow makes s the next epoch of the job that read prev: the same ranks read it, with the same disorder.
func (s *Schedule) Follow(prev *Schedule) {
	s.tolerance, s.ranks = prev.tolerance, prev.ranks.settled()
	s.span = prev.span
	s.next = 0
	s.front = prev.front - prev.at
}

func (s *Schedule) after(pos int32) int32 {
	if s.again == nil {
		return -1
	}
	return s.again[pos]
}

// upcoming returns the first unread position of a file that the job has not left behind, or -1.
func (s *Schedule) upcoming(file int32) int32 {
	if int(file) >= len(s.first) {
		return -1
	}
	pos := s.first[file]
	for pos >= 0 && int(pos) < int(s.at)-s.tolerance {
		pos = s.after(pos)
	}
	return pos
}

// Expects returns the position at which the order expects a visit about now. after is the last position of the same
// worker, which may be far from the others, or -1.
func (s *Schedule) Expects(file int32, after int) (position int, ok bool) {
	pos := int(s.upcoming(file))
	if pos < 0 || pos > int(s.at)+s.tolerance {
		return 0, false
	}
	// The tolerance is so wide that most visits of another job, or of the next phase, would match by chance.
	flawless := s.span == 0 || s.matched >= 16 && bits.OnesCount32(s.misses) <= 1
	nearOwnLast := after >= 0 && pos > after && pos <= after+s.span
	return pos, flawless || s.Apart(pos) <= float64(s.span) || nearOwnLast
}

// Apart returns how far a position is from the middle of those that the job is reading.
func (s *Schedule) Apart(pos int) float64 { return math.Abs(float64(pos) - s.at) }

// Near reports whether a position lies among those that the job is reading.
func (s *Schedule) Near(pos int) bool {
	return s.span == 0 || s.Apart(pos) <= float64(s.span)
}

// Match marks a visit as read if the order expects it.
func (s *Schedule) Match(file int32) {
	if pos, ok := s.Expects(file, -1); ok {
		s.Read(pos)
	}
}

// Read takes a visit at a position that Expects has returned.
func (s *Schedule) Read(pos int) {
	s.first[s.files[pos]] = s.after(int32(pos))
	s.matched++
	s.ahead = cluster{}
	s.next, s.failed = min(s.next, s.failed), len(s.files)
	if s.ranks.observe(pos) {
		s.next = min(s.next, max(0, int(2*s.at-s.front))) // entries that were skipped are wanted after all
	}
	// The lead rises quickly and falls slowly, so it follows the foremost worker but not a single stray visit.
	lead := s.front - s.at
	if ahead := float64(pos) - s.at; ahead > lead {
		lead += (ahead - lead) / 4
	} else {
		lead *= 0.99
	}
	s.at += s.ranks.step() + (float64(pos)-s.at)/16
	s.front = s.at + lead
	s.record(0)
}

// Miss records a visit to the data set that no schedule explained.
func (s *Schedule) Miss() { s.record(1) }

// These are numbers of misses among the last 32 visits.
const (
	// A schedule becomes dormant at dormantMisses, and wakes at wakingMisses. In between it stays as it is.
	dormantMisses, wakingMisses = 22, 14
	// maxTrustedMisses is the most that a trusted schedule may have.
	maxTrustedMisses = 4
)

func (s *Schedule) record(miss uint32) {
	s.misses = s.misses<<1 | miss
	switch n := bits.OnesCount32(s.misses); {
	case n >= dormantMisses:
		s.dormant = true
	case n <= wakingMisses:
		s.dormant = false
	}
}

// Dormant reports whether the job has stopped following the order.
func (s *Schedule) Dormant() bool { return s.dormant }

// Trusted reports whether the order explains nearly all recent visits.
func (s *Schedule) Trusted() bool { return bits.OnesCount32(s.misses) <= maxTrustedMisses }

// Sparse reports whether the job has left out many of the files that it has passed.
func (s *Schedule) Sparse() bool {
	return float64(s.matched)*s.ranks.step() < 0.7*(s.at-float64(s.start+s.span/2))
}

// HasGaps is like Sparse, but tells sooner. It may be wrong while the workers are far apart or the ranks are not known.
func (s *Schedule) HasGaps() bool {
	rear := s.at - (s.front - s.at) - 8
	return float64(s.matched)*s.ranks.step() < 0.8*(rear-float64(s.start))
}

// Matched returns the number of visits that matched.
func (s *Schedule) Matched() int { return s.matched }

// Len returns the length of the order.
func (s *Schedule) Len() int { return len(s.files) }

// Remaining estimates the visits left on this node.
func (s *Schedule) Remaining() int { return s.visits(len(s.files)) }

// visits converts a position to the visits on this node until the foremost worker gets there.
func (s *Schedule) visits(pos int) int { return int(max(0, float64(pos)-s.front) / s.ranks.step()) }

// skipped reports whether a position is too far behind to be worth any of the cache.
func (s *Schedule) skipped(pos int) bool {
	return pos < s.start || s.span > 0 && pos < int(s.at)-2*s.span
}

// Pass gives up the first position, and returns its file, if both the job and a visit at pos are more than lag visits beyond it.
// A late visit still matches.
func (s *Schedule) Pass(pos, lag int) (file int32, ok bool) {
	if s.start >= min(pos, int(s.at))-lag*int(s.ranks.step()) {
		return 0, false
	}
	s.start++
	return s.files[s.start-1], true
}

// wanted is upcoming without the positions that are skipped.
func (s *Schedule) wanted(file int32) int32 {
	pos := s.upcoming(file)
	for pos >= 0 && s.skipped(int(pos)) {
		pos = s.after(pos)
	}
	return pos
}

// Distance returns the visits until a file is read next; ok is false if this node will not read it again.
func (s *Schedule) Distance(file int32) (visits int, ok bool) {
	pos := s.wanted(file)
	if pos < 0 || !s.ranks.local(int(pos)) {
		return 0, false
	}
	return s.visits(int(pos)), true
}

// Peek returns the next file to fetch and its Distance.
func (s *Schedule) Peek() (file int32, visits int, ok bool) {
	for ; s.next < len(s.files); s.next++ {
		file := s.files[s.next]
		pos := s.upcoming(file)
		unread := pos >= 0 && int(pos) <= s.next
		if unread && s.ranks.local(s.next) && !s.skipped(s.next) {
			return file, s.visits(s.next), true
		}
	}
	return 0, 0, false
}

// Advance moves past the file that Peek returned.
func (s *Schedule) Advance() { s.next++ }

// Refetch makes Peek offer a file again, because it has left the cache.
func (s *Schedule) Refetch(file int32) {
	if pos := s.wanted(file); pos >= 0 {
		s.next = min(s.next, int(pos))
	}
}

// Failed makes Peek offer a file again after the job's next visit. A file that cannot be fetched is thus not asked for while
// the job stands still.
func (s *Schedule) Failed(file int32) {
	if pos := s.wanted(file); pos >= 0 {
		s.failed = min(s.failed, int(pos))
	}
}

// Ranks returns how many of the job's ranks read on this node, and how many it has, as far as can be told.
func (s *Schedule) Ranks() (local, all int) {
	if s.ranks.stride == 0 {
		return 1, 1
	}
	return s.ranks.count, s.ranks.stride
}
