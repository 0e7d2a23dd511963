package order

import "slices"

// One worker reads its files at rising positions of the order, wherever in the epoch it is and whoever else reads.

// RisingSample is how many visits of one worker show an order. They rise by chance once in 479 million orders.
const RisingSample = 12

// risingEpochs is for how many epochs of a sampler the popular seeds are tried.
const risingEpochs = 2

// WithPopular adds the seeds of the first epochs of the popular ones.
func WithPopular(seeds []uint32) []uint32 {
	for _, seed := range popularSeeds {
		for epoch := range uint32(risingEpochs) {
			seeds = append(seeds, seed+epoch)
		}
	}
	slices.Sort(seeds)
	return slices.Compact(seeds)
}

// searchRising tries index order and the known seeds on the visits of one worker.
func (s *Search) searchRising() {
	for i := range s.Indexes {
		if s.rises(Found{Index: i}) {
			return
		}
		for _, seed := range s.Known {
			if s.rises(Found{Index: i, Shuffled: true, Seed: seed}) {
				return
			}
		}
	}
}

// rises accepts a candidate that has the sample in the same sequence. Start is then the position of its last visit.
func (s *Search) rises(f Found) bool {
	files, seen, widest := f.Files(s.Indexes), 0, 0
	for pos, file := range files {
		if file != s.Sample[seen] {
			continue
		}
		if seen > 0 {
			widest = max(widest, pos-f.Start)
		}
		f.Start = pos
		seen++
		if seen == len(s.Sample) {
			f.Span = widest
			s.found = &f
			return true
		}
	}
	return false
}
