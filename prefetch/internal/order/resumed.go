package order

import "slices"

// A job that resumes from a checkpoint begins in the middle of an epoch, where a scan cannot recognise its seed. That takes
// a whole shuffle for each seed, so only the likeliest are tried.

const (
	// resumedEpochs is how many epochs of each popular seed are tried.
	resumedEpochs = 100
	// shuffledPerStep is how many elements are shuffled for that in each step of a scan, on average.
	shuffledPerStep = 1 << 19
)

// resumedSeeds returns the seeds of a sampler's epochs, the likeliest first.
func resumedSeeds() (seeds []uint32) {
	for _, group := range [][]uint32{popularSeeds[:favouredSeeds], popularSeeds[favouredSeeds:]} {
		for epoch := range uint32(resumedEpochs) {
			for _, seed := range group {
				if !slices.Contains(seeds, seed+epoch) {
					seeds = append(seeds, seed+epoch)
				}
			}
		}
	}
	return seeds
}

// resumedSearch is the progress through resumedSeeds.
type resumedSearch struct {
	seeds  []uint32
	tried  int // of those seeds
	credit int // how many more elements may be shuffled; it is negative after a shuffle that was longer than a step allows
}

// stepResumed tries the next of resumedSeeds, and reports whether one explains the sample.
func (s *Search) stepResumed() bool {
	r := &s.resumed
	if r.seeds == nil {
		r.seeds = resumedSeeds()
	}
	for r.credit += shuffledPerStep; r.credit > 0 && r.tried < len(r.seeds); r.tried++ {
		for i, index := range s.Indexes {
			r.credit -= len(index)
			if s.check(Found{Index: i, Shuffled: true, Seed: r.seeds[r.tried]}) {
				return true
			}
		}
	}
	return false
}
