package order

import (
	"cmp"
	"math"
	"slices"

	"github.com/spokefs/spokefs/internal/randperm"
)

const (
	// Seeds is the number of seeds that a full search tries. A sampler seeds each epoch with seed + epoch, so
	// it reaches a little beyond 2^20.
	Seeds = 1<<20 + 1<<12
	// MinFiles is the smallest data set in which a seed can be told from chance.
	MinFiles = 48
	// maxChance is how often a test may be passed by chance.
	maxChance = 1e-5

	seedsPerStep = 1 << 13
	finalists    = 8  // of one step, checked against the whole permutation
	splitSteps   = 16 // of the search for a split, for each step of a scan
)

// Found is an order that explains a sample of visits.
type Found struct {
	Index    int  // which of Search.Indexes
	Shuffled bool // false if the files are read in index order
	Seed     uint32
	// The sample begins at position Start and is spread over Span positions.
	Start, Span int
	// Learned is set if the index is the job's own numbering, and was not known before.
	Learned bool

	// Drawn is set if the seed came from the global generator. Origin says from where, or else Batch is the batch size
	// that revealed the seed.
	Drawn  bool
	Origin *Origin
	Batch  int
	// direct, if set, gives the draws of the shuffle itself, as for a SubsetRandomSampler. Seed is then only the first of them.
	direct *randperm.Generator
}

func (f Found) perm(n int) []int32 {
	if f.direct == nil {
		return randperm.Perm(f.Seed, n)
	}
	g := *f.direct
	return g.Perm(n)
}

// Files returns the order.
func (f Found) Files(indexes [][]int32) []int32 {
	index := indexes[f.Index]
	if !f.Shuffled {
		return index
	}
	files := f.perm(len(index))
	for i, n := range files {
		files[i] = index[n]
	}
	return files
}

// Search looks for the order behind a sample of visits: one of the indexes itself, or its shuffle by PyTorch's
// randperm. It shares nothing that changes, so it can run in a goroutine of its own.
type Search struct {
	// Indexes are the ways in which a loader may have numbered the files. The search appends its own guesses.
	Indexes [][]int32
	Sample  []int32
	// Known seeds are tried first. They are found wherever in the epoch the sample was taken.
	Known []uint32
	// Prefix is the number of leading positions that a scan of all seeds compares with the sample, which must
	// then be from the start of an epoch. A longer prefix costs more and finds a smaller share of a job's ranks.
	// 0 means no scan.
	Prefix int
	// PauseAt, unless it is 0, is the seed at which Step reports the end. It may be raised afterwards.
	PauseAt uint32
	// After, if set, is where the seed of the epoch before was drawn. The next few draws are tried.
	After *Origin
	// Numbering, if set, is searched before the scan.
	Numbering *Numbering
	// Splits, if set, is searched beside the start of the scan.
	Splits *SplitSearch
	// Drawn, if set, makes this a search for a drawn seed, and for the rest of Splits.
	Drawn *Drawn
	// OneWorker is set if the sample is RisingSample visits of one worker, in their sequence.
	OneWorker bool
	// Glance makes this a search of the smallest seeds alone, with a whole sample from the start of an epoch.
	Glance bool

	sampled []bitmap // for each index, the places of the sample
	next    uint32   // the first seed that the scan has not tried
	early   []stream // of the favoured seeds, whose first draws the scan tries too
	resumed resumedSearch
	found   *Found // the result, or nil
	split   *Split // the result if that is a split instead, or nil
}

// Step does a few milliseconds of work and reports whether the search is over.
func (s *Search) Step() (done bool) {
	switch {
	case s.found != nil:
	case s.OneWorker:
		s.searchRising()
	case s.Glance:
		s.placeSample()
		s.scanSeeds(len(s.Sample))
	case s.sampled == nil:
		s.begin()
	case s.Drawn != nil:
		return s.stepDrawn()
	case s.numbering():
		s.stepNumbering()
	case s.Splits.quick() && (s.Prefix == 0 || s.Splits.steps < splitSteps*int(s.next/seedsPerStep)):
		return s.stepSplit()
	case s.Prefix == 0 || s.Paused():
		return true
	default:
		return s.scan()
	}
	onlyQuick := s.Prefix == 0 && s.Drawn == nil
	quickLeft := s.Splits.quick() || s.numbering()
	return s.found != nil || onlyQuick && !quickLeft
}

// Paused reports whether the scan has stopped at PauseAt, and has seeds left to try.
func (s *Search) Paused() bool {
	stopped := s.PauseAt > 0 && s.next >= s.PauseAt
	over := s.next >= Seeds || s.found != nil || s.split != nil
	return stopped && !over && !s.Splits.quick()
}

func (s *Search) numbering() bool { return s.Numbering != nil && len(s.Numbering.trials) > 0 }

// scan tries the next small seeds, and a part of what else may explain the sample.
func (s *Search) scan() (done bool) {
	if s.scanSeeds(s.Prefix) {
		return true
	}
	// A scan takes seconds, and these draws add little to it. A job with shuffle=True would otherwise wait for its end.
	for i := range s.early {
		s.tryDraws(&s.early[i], seedsPerStep, true)
		if s.found != nil {
			return true
		}
	}
	s.next += seedsPerStep
	found := s.stepResumed()
	return found || s.next >= Seeds
}

// scanSeeds compares so many leading positions of the next seeds with the sample, and reports whether one explains it.
func (s *Search) scanSeeds(prefix int) bool {
	type candidate struct {
		seed        uint32
		index, hits int
	}
	var passed []candidate
	prefix = min(prefix, len(s.Sample), randperm.MaxPrefix)
	need := make([]int, len(s.Indexes))
	for i, index := range s.Indexes {
		need[i] = unlikelyHits(prefix, float64(len(s.Sample))/float64(len(index)))
	}
	randperm.Scan(s.next, seedsPerStep, prefix, func(seed uint32, draws []uint32) {
		for i, index := range s.Indexes {
			if hits := countHits(draws, uint32(len(index)), s.sampled[i]); hits >= need[i] {
				passed = append(passed, candidate{seed, i, hits})
			}
		}
	})
	slices.SortStableFunc(passed, func(a, b candidate) int { return cmp.Compare(b.hits, a.hits) })
	for _, c := range passed[:min(len(passed), finalists)] {
		if s.check(Found{Index: c.index, Shuffled: true, Seed: c.seed}) {
			return true
		}
	}
	return false
}

// Result returns the order, once Step has reported the end.
func (s *Search) Result() (Found, bool) {
	if s.found == nil {
		return Found{}, false
	}
	return *s.found, true
}

func (s *Search) placeSample() {
	s.sampled = make([]bitmap, len(s.Indexes))
	for i, index := range s.Indexes {
		s.sampled[i] = placesOf(s.Sample, index)
	}
}

func (s *Search) begin() {
	s.Indexes = slices.Concat(s.Indexes, s.Splits.subsets())
	s.placeSample()
	if s.Drawn != nil {
		return
	}
	for i := range s.Indexes {
		if s.check(Found{Index: i}) {
			return
		}
		for _, seed := range s.Known {
			if s.check(Found{Index: i, Shuffled: true, Seed: seed}) {
				return
			}
		}
	}
	if s.After != nil {
		s.tryDraws(&stream{generator: s.After.after, continues: true}, nearDraws, false)
	}
	if s.Prefix > 0 {
		s.early = popularStreams()[:favouredSeeds]
	}
	if s.Numbering != nil {
		s.Numbering.begin()
	}
}

// countHits counts the leading positions of a permutation that are in the sample. It ignores that an earlier
// swap may have moved an element, which loses a hit now and then and needs no array.
func countHits(draws []uint32, n uint32, sampled bitmap) (hits int) {
	for i, draw := range draws[:min(len(draws), int(n))] {
		place := uint32(i) + draw%(n-uint32(i))
		hits += int(sampled[place/64] >> (place % 64) & 1)
	}
	return hits
}

// unlikelyHits returns the hits out of n that chance p reaches for about one seed in 100,000.
func unlikelyHits(n int, p float64) int {
	if p >= 1 {
		return n + 1
	}
	tail := 0.0
	for k := n; k > 0; k-- {
		tail += math.Exp(logChoose(n, k) + float64(k)*math.Log(p) + float64(n-k)*math.Log1p(-p))
		if tail > maxChance {
			return k + 1
		}
	}
	return 1
}

// check accepts a candidate if most of the sample lies so close together in it that, among all seeds, chance
// would do as well less than once in 100,000 searches.
func (s *Search) check(f Found) bool {
	n, sampled := len(s.Indexes[f.Index]), s.sampled[f.Index]
	var perm []int32
	if f.Shuffled {
		perm = f.perm(n)
	}
	var positions []int
	for pos := range n {
		place := pos
		if f.Shuffled {
			place = int(perm[pos])
		}
		if sampled.has(int32(place)) {
			positions = append(positions, pos)
		}
	}
	m := len(positions)
	maySplit := !f.Drawn || f.direct != nil
	tooFew := m < 8 || m*2 < len(s.Sample)
	if tooFew || maySplit && scatteredOverAnEnd(positions, n) {
		return false
	}
	tried := float64(Seeds)
	if f.Drawn {
		tried = 1 << 32
	}
	for _, k := range []int{m, m * 9 / 10, m * 3 / 4} {
		f.Span = n + 1
		for i := 0; i+k <= m; i++ {
			if span := positions[i+k-1] - positions[i] + 1; span < f.Span {
				f.Start, f.Span = positions[i], span
			}
		}
		// The hypergeometric chance of k of the m in one window, times the windows, with room for the tail.
		logChance := logChoose(f.Span, k) + logChoose(n-k, m-k) - logChoose(n, m) + math.Log(float64(n))
		if logChance+math.Log(tried) < math.Log(maxChance) {
			s.found = &f
			return true
		}
	}
	return false
}

func logChoose(n, k int) float64 {
	a, _ := math.Lgamma(float64(n + 1))
	b, _ := math.Lgamma(float64(k + 1))
	c, _ := math.Lgamma(float64(n - k + 1))
	return a - b - c
}

// Tried returns how many seeds the scan has ruled out.
func (s *Search) Tried() uint32 { return s.next }
