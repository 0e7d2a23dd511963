package order

import (
	"math"
	"slices"
)

// A random split shuffles the files once, and trains on one end of the result. Whatever the sampler does then, the files at the
// other end stay unread. That shows the shuffle, and roughly where it was cut. The exact length is found with the sampler's seed.

const (
	// maxParts is how many lengths are guessed at a time.
	maxParts = 12
	// cutGaps is how far the cut is sought beyond the last file that was read, in mean distances between such files.
	cutGaps = 8
	// A wrong guess costs only CPU time, so one is made if chance would do as well this often. The likeliest splits
	// get the benefit of the doubt in the first fewVisits.
	likelyChance, otherChance = 2e-3, 2e-5
	fewVisits                 = 64
)

// trainingShares are the usual percentages.
var trainingShares = []int{10, 20, 25, 30, 40, 50, 60, 67, 70, 75, 80, 85, 90, 95, 97, 98, 99}

// cut is what is known of the training part of a shuffle.
type cut struct {
	atEnd       bool // it is the end of the shuffle, and not its start
	least, most int  // the bounds of its length, in files
}

// findCut reports whether some places lie from one end of a shuffle up to a cut, and chance is unlikely to have put them so.
func findCut(perm []int32, trained bitmap, likely bool) (c cut, ok bool) {
	n, read := len(perm), trained.count()
	if read == 0 {
		return cut{}, false
	}
	before, after := slices.IndexFunc(perm, trained.has), 0
	for !trained.has(perm[n-1-after]) {
		after++
	}
	least := n - max(before, after)
	reach := cutGaps * least / read
	chance := math.Pow(float64(least)/float64(n), float64(read))
	benefitOfDoubt := likely && read <= fewVisits
	telling := chance < otherChance || benefitOfDoubt && chance < likelyChance
	return cut{before > after, least, min(least+reach, n-1)}, telling && min(before, after) <= reach && least >= 2*read
}

// Split is a shuffle of which a job seems to read one end. It never changes.
type Split struct {
	// Parts are the guesses of the job's numbering, the shortest first.
	Parts [][]int32

	shuffled []int32 // all files, in the order of the shuffle
	cut
	trained bitmap // the files of the shortest part
}

// HeldOut returns the files beside a part of the given length, in their order.
func (s *Split) HeldOut(length int) []int32 {
	if s.atEnd {
		return s.shuffled[:len(s.shuffled)-length]
	}
	return s.shuffled[length:]
}

// Trains reports whether a file is in all parts.
func (s *Split) Trains(file int32) bool { return s.trained.has(file) }

// TrainsOnMost reports whether at most half of the files are held out. Only then is a run of those unlikely to be another
// job's. s may be nil.
func (s *Split) TrainsOnMost() bool { return s != nil && len(s.Parts[0]) >= len(s.shuffled)/2 }

// improvesOn reports whether s is worth starting the searches again. old may be nil.
func (s *Split) improvesOn(old *Split) bool {
	if old == nil {
		return true
	}
	sameCut := s.atEnd == old.atEnd && s.least <= old.most && s.most >= old.least
	if !sameCut || !slices.Equal(s.shuffled, old.shuffled) {
		return true
	}
	closer := 2*(s.most-s.least) <= old.most-old.least
	return closer && slices.ContainsFunc(s.Parts, func(part []int32) bool { return !old.HasPart(part) })
}

// HasPart reports whether a numbering is among the guesses.
func (s *Split) HasPart(files []int32) bool {
	return slices.ContainsFunc(s.Parts, func(part []int32) bool { return slices.Equal(part, files) })
}

// newSplit returns nil if no length within the cut is likely.
func newSplit(index, perm []int32, c cut) *Split {
	lengths := likelyLengths(len(perm), c.least, c.most)
	if len(lengths) == 0 {
		return nil
	}
	s := &Split{shuffled: make([]int32, len(perm)), cut: c}
	for pos, place := range perm {
		s.shuffled[pos] = index[place]
	}
	for _, length := range lengths {
		part := s.shuffled[:length]
		if c.atEnd {
			part = s.shuffled[len(perm)-length:]
		}
		s.Parts = append(s.Parts, part)
	}
	s.trained = bitmapOf(s.Parts[0])
	return s
}

// likelyLengths guesses how many of n files a job trains on, from least to most.
func likelyLengths(n, least, most int) (lengths []int) {
	for _, share := range trainingShares {
		length := (n*share + 99) / 100
		lengths = append(lengths, length-1, length, length+1) // scripts round in different ways
	}
	for power := 100; power < n; power *= 10 {
		lengths = append(lengths, power, 2*power, 5*power, n-power, n-2*power, n-5*power)
	}
	lengths = slices.DeleteFunc(lengths, func(length int) bool { return length < least || length > most })
	if most-least <= 4*maxParts {
		for length := least; length <= most && len(lengths) < maxParts; length++ {
			lengths = append(lengths, length)
		}
	}
	slices.Sort(lengths)
	lengths = slices.Compact(lengths)
	return lengths[:min(len(lengths), maxParts)]
}

// scatteredOverAnEnd reports whether sorted positions lie at random in a large part at one end of an order. That is then the
// order that was split. In a sampler's, each worker reads at even distances.
func scatteredOverAnEnd(positions []int, n int) bool {
	m := len(positions)
	first, last := positions[0], positions[m-1]
	meanGap := (last - first) / m
	if last-first < n/16 || meanGap < 4 || min(first, n-last) > cutGaps*meanGap {
		return false
	}
	gaps, commonest := map[int]int{}, 0
	for i, pos := range positions[1:] {
		gap := pos - positions[i]
		gaps[gap]++
		commonest = max(commonest, gaps[gap])
	}
	return commonest < m/6+m/meanGap
}
