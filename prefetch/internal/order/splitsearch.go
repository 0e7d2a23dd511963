package order

import "github.com/spokefs/spokefs/internal/randperm"

// earlyDrawnSteps of the search for a drawn split do not wait for a budget.
const earlyDrawnSteps = 40

var shufflers = []func(seed uint32, n int) []int32{randperm.Perm, randperm.NumPy, randperm.Python}

// SplitSearch is the state of a search for a Split.
type SplitSearch struct {
	// Indexes are numberings of all files, and of one length.
	Indexes [][]int32
	// Epoch is the first visit to each file in the epoch before. If it is empty, the search goes by Latest.
	Epoch, Latest []Visit
	// Own is the numbering that is known already, and Guessed the split. Either may be nil.
	Own     []int32
	Guessed *Split

	trained []bitmap // for each index, files that were read for training
	tried   int      // pairs of a seed and a shuffler
	steps   int      // calls of step
	drawn   drawnSplits
	found   *Split
}

func (u *SplitSearch) begin() {
	visits := u.Latest
	if n := len(u.Epoch); n > 0 {
		visits = u.Epoch[n/5 : n/2] // validation may come first and last
		u.drawn = newDrawnSplits(u.Indexes, u.Epoch)
	}
	for _, index := range u.Indexes {
		u.trained = append(u.trained, placesOf(FilesOf(visits), index))
	}
}

// seeding reports whether a popular seed is left to try with any shuffler.
func (u *SplitSearch) seeding() bool { return u.tried < len(popularSeeds)*len(shufflers) }

// pending reports whether anything is left to try. u may be nil.
func (u *SplitSearch) pending() bool {
	if u == nil || u.found != nil {
		return false
	}
	return u.seeding() || len(u.drawn.streams) > 0
}

// quick reports whether the next step is among those that need no budget.
func (u *SplitSearch) quick() bool {
	return u.pending() && u.steps <= u.tried+earlyDrawnSteps
}

func (u *SplitSearch) step() {
	u.steps++
	switch {
	case u.trained == nil:
		u.begin()
		u.try(randperm.Identity(len(u.Indexes[0])), true) // some splits are not shuffled
	case u.seeding():
		seed := popularSeeds[u.tried/len(shufflers)]
		shuffler := shufflers[u.tried%len(shufflers)]
		u.tried++
		u.try(shuffler(seed, len(u.Indexes[0])), seed == popularSeeds[0])
	default:
		u.drawn.step(func(perm []int32) { u.try(perm, false) })
	}
}

func (u *SplitSearch) try(perm []int32, likely bool) {
	for i, trained := range u.trained {
		if c, ok := findCut(perm, trained, likely); ok && u.found == nil {
			u.found = newSplit(u.Indexes[i], perm, c)
		}
	}
}

// stepSplit goes on with the search for a split, and reports whether that has found a new one.
func (s *Search) stepSplit() bool {
	u := s.Splits
	u.step()
	if u.found != nil && !u.found.HasPart(u.Own) && u.found.improvesOn(u.Guessed) {
		s.split = u.found
	}
	return s.split != nil
}

// Split returns the split that has ended the search, or nil. The sample is worth searching again with its parts.
func (s *Search) Split() *Split { return s.split }
