package order

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

// A DataLoader with shuffle=True draws each epoch's seed from PyTorch's global generator. Such a seed is found in one
// of two ways: among the draws that follow a popular torch.manual_seed, or from two positions of a long order.

const (
	// SeedTime is about what trying one seed takes on one core.
	SeedTime = 200 * time.Nanosecond
	// indexesPerSeed is how many indexes it takes to double that time.
	indexesPerSeed = 6
	// nearDraws is how far the next epoch's seed is sought first, and maxGap how far ahead it is predicted.
	nearDraws, maxGap = 1 << 12, 1 << 20
	// maxPairCost admits data sets of 262,144 files or more, and pairBudget bounds all guesses together.
	maxPairCost, pairBudget = 1 << 28, 1 << 30
)

// batchSizes are the guesses of a loader's batch size. All above randperm.PairDistance are alike.
var batchSizes = []int{256, 128, 64, 32, 16, 8, 4, 2, 1, 96, 192, 48, 24, 100, 200, 12, 50}

// Origin is the place in the global generator's stream from which a seed was drawn. It never changes.
type Origin struct {
	after randperm.Generator
	gap   int // draws since the seed of the epoch before; 0 if unknown
	rest  int // draws that the epoch took after its seed
}

// Next returns the order of the following epoch, if the job has shown how many draws lie between two seeds.
func (f Found) Next() (next Found, ok bool) {
	if f.Origin == nil || f.Origin.gap == 0 || f.Origin.gap > maxGap {
		return next, false
	}
	origin := *f.Origin
	origin.after.Advance(origin.gap - 1)
	if f.direct != nil {
		start := origin.after
		f.direct = &start
	}
	f.Seed = origin.after.Advance(1)
	origin.after.Advance(origin.rest)
	f.Origin = &origin
	return f, true
}

// guess is the elements at two positions of the order, if the loader has a certain batch size and index.
type guess struct {
	index, batch  int   // which of Search.Indexes, and the batch size
	first, second int32 // the places in that index of the files at the positions 0 and randperm.PairDistance
}

// Drawn is the state of a search for a drawn seed. Its sample must be from the start of an epoch.
type Drawn struct {
	// Allowed is how many seeds may be tried before Step reports the end. It may be raised afterwards.
	Allowed int64

	streams streams
	guesses []guess        // that are left to try
	pair    *randperm.Pair // of guesses[0]
	// Seeds tried by each method.
	fromStreams, fromPairs, fromSplits int64
}

// NewDrawn returns a search through the popular seeds' streams, and that of last if it is not nil.
func NewDrawn(last *Origin) *Drawn {
	d := &Drawn{}
	if last != nil {
		d.streams = append(d.streams, stream{generator: last.after, share: favouredShare, continues: true})
	}
	d.streams = append(d.streams, popularStreams()...)
	return d
}

// Exhausted reports whether a search for a drawn seed has nothing left to try.
func (s *Search) Exhausted() bool {
	return len(s.Drawn.streams) == 0 && len(s.Drawn.guesses) == 0 && !s.Splits.pending()
}

// Pairable reports whether a data set is large enough for AddWorkers.
func Pairable(files int) bool { return randperm.PairCost(files) <= maxPairCost }

// AddWorkers lets the search recover any seed from the first visits of the epoch. batch is the likeliest batch size,
// or 0. It reports false if the workers have not yet come far enough.
func (d *Drawn) AddWorkers(indexes [][]int32, visits []Visit, batch int) bool {
	workers := byWorker(visits)
	if len(workers) == 0 || len(workers[0]) <= randperm.PairDistance {
		return false
	}
	for i, index := range indexes {
		for _, size := range append([]int{batch}, batchSizes...) {
			if size == 0 || !Pairable(len(index)) {
				continue
			}
			number := randperm.PairDistance / size // of the batch, which the workers take in turn
			files := workers[number%len(workers)]
			at := number/len(workers)*size + randperm.PairDistance%size
			if at >= len(files) {
				continue
			}
			g := guess{i, size, int32(slices.Index(index, workers[0][0])), int32(slices.Index(index, files[at]))}
			same := func(other guess) bool { return other.first == g.first && other.second == g.second }
			if g.first >= 0 && g.second >= 0 && !slices.ContainsFunc(d.guesses, same) {
				d.guesses = append(d.guesses, g)
			}
		}
	}
	return true
}

// stepDrawn gives equal time to the two methods, and to the search for a drawn split.
func (s *Search) stepDrawn() (done bool) {
	switch d := s.Drawn; {
	case s.Exhausted() || d.fromStreams+d.fromPairs+d.fromSplits >= d.Allowed:
		return true
	case s.Splits.pending() && (d.fromSplits <= d.fromStreams || len(d.streams) == 0):
		d.fromSplits += int64(seedsPerStep * s.Splits.drawn.cost())
		return s.stepSplit()
	case len(d.guesses) > 0 && (d.fromPairs <= d.fromStreams || len(d.streams) == 0):
		s.stepPair()
	default:
		s.stepStreams()
	}
	return s.found != nil
}

func (s *Search) stepPair() {
	d := s.Drawn
	g := d.guesses[0]
	if d.pair == nil {
		d.pair = randperm.NewPair(len(s.Indexes[g.index]), g.first, g.second)
	}
	tried := d.pair.Step(func(seed uint32) {
		if s.found == nil {
			s.check(Found{Index: g.index, Shuffled: true, Seed: seed, Drawn: true, Batch: g.batch})
		}
	})
	d.fromPairs += int64(tried)
	switch {
	case d.fromPairs >= pairBudget:
		d.guesses = nil
	case tried == 0:
		d.guesses, d.pair = d.guesses[1:], nil
	}
}

func (s *Search) stepStreams() {
	s.Drawn.streams.advance(func(st *stream) {
		// After a wrong prediction the sample lacks the visits that matched it by chance, and maybe the first.
		s.tryDraws(st, seedsPerStep, !st.continues || st.taken >= 16*seedsPerStep)
	})
	s.Drawn.fromStreams += int64(seedsPerStep * (1 + len(s.Indexes)/indexesPerSeed))
}

// headLength is how many positions of an order are compared with the sample before all are.
const headLength = 32

// headTest compares the first draws of a shuffle with the sample.
type headTest struct {
	files   uint32 // in the index
	sampled bitmap // the places of the sample in it
	length  int    // draws that are compared
	need    int    // hits among them
	few     int    // so many hits at the start do too, since with many workers the sample has only the start of each batch
}

func (s *Search) newHeadTest(index int) headTest {
	t := headTest{files: uint32(len(s.Indexes[index])), sampled: s.sampled[index], length: min(headLength, len(s.Sample)), few: 2}
	chance := float64(len(s.Sample)) / float64(t.files)
	t.need = unlikelyHits(t.length, chance)
	for t.few < t.length && unlikelyHits(t.few, chance) > t.few {
		t.few++
	}
	return t
}

func (t *headTest) hasFirst(draw uint32) bool { return t.sampled.has(int32(draw % t.files)) }

func (t *headTest) passes(draws []uint32) bool {
	return countHits(draws[:t.length], t.files, t.sampled) >= t.need || countHits(draws[:t.few], t.files, t.sampled) == t.few
}

// tryDraws tries the next n draws of a stream as seeds, and as the starts of shuffles. If hurried, it passes over those whose
// first file is not in the sample, which takes a tenth of the time.
func (s *Search) tryDraws(st *stream, n int, hurried bool) {
	before := *st
	draws, firsts, head := make([]uint32, n+headLength), make([]uint32, n), make([]uint32, headLength)
	st.generator.Fill(draws[:n])
	st.taken += n
	ahead := st.generator
	ahead.Fill(draws[n:])
	randperm.FirstDraws(draws[:n], firsts)
	for i := range s.Indexes {
		test := s.newHeadTest(i)
		for at, draw := range draws[:n] {
			if !hurried || test.hasFirst(firsts[at]) {
				g := randperm.NewGenerator(draw)
				g.Fill(head)
				if test.passes(head) {
					if s.checkDraw(i, &before, at, false) {
						return
					}
				}
			}
			fresh := !before.continues && before.taken+at == 0 // that is a DistributedSampler's first epoch
			worthTest := !fresh && (!hurried || test.hasFirst(draw))
			if worthTest && test.passes(draws[at:]) {
				if s.checkDraw(i, &before, at, true) {
					return
				}
			}
		}
	}
}

// checkDraw is check for the order of an index that comes from a stream after so many further draws.
func (s *Search) checkDraw(index int, st *stream, skipped int, direct bool) bool {
	start := st.generator
	start.Advance(skipped)
	origin := &Origin{after: start}
	f := Found{Index: index, Shuffled: true, Seed: origin.after.Advance(1), Drawn: true, Origin: origin}
	if st.continues {
		origin.gap = st.taken + skipped + 1
	}
	if direct {
		f.direct = &start
		origin.rest = len(s.Indexes[index]) - 2
		origin.after.Advance(origin.rest)
	}
	return s.check(f)
}
