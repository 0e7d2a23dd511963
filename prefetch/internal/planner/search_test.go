package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// With torch.manual_seed, each epoch's seed is a later draw of one stream.
func TestShuffleAfterAPopularSeed(t *testing.T) {
	const n = 3000
	for _, c := range []struct {
		seed    uint32
		weights int
		gaps    []int // draws from one epoch's seed to the next
	}{{42, 100_000, []int{4, 4, 4}}, {1337, 9000, []int{4, 6, 20_000}}} {
		w := newWorld(n, n*fileSize*3/10)
		w.drawn = 2 * follow.DrawnSlice
		stream := randperm.NewGenerator(c.seed)
		for epoch, gap := range append([]int{c.weights}, c.gaps...) {
			ratio := w.run(loader{1, 4, 16}.openings(randperm.Perm(stream.Advance(gap), n), 100))
			predicted := epoch > 1 && gap == c.gaps[epoch-2]
			if ratio < 0.93 || predicted && ratio < 0.995 {
				t.Errorf("%+v, epoch %d: hit ratio %.3f", c, epoch+1, ratio)
			}
		}
	}
}

// A SubsetRandomSampler shuffles with the global generator itself.
func TestShuffleWithoutASeedOfItsOwn(t *testing.T) {
	const n = 6000
	w := newWorld(n, n*fileSize/10)
	w.scan = true
	training, stream := randperm.NumPy(42, n)[1200:], randperm.NewGenerator(0)
	stream.Advance(20_000)
	for epoch, want := range []float64{0.95, 0.95, 0.995, 0.995} {
		stream.Advance(2)
		if ratio := w.run(loader{1, 4, 16}.openings(pick(training, stream.Perm(len(training))), 100)); ratio < want {
			t.Errorf("epoch %d: hit ratio %.3f", epoch+1, ratio)
		}
	}
}

func TestShuffleWithoutASeed(t *testing.T) {
	const n, seed = 1_300_000, 0xc0ffee11
	w := newWorld(n, n*fileSize*3/10)
	w.drawn = 32 * follow.DrawnSlice
	openings := loader{1, 8, 256}.openings(randperm.Perm(seed, n)[:16384], 500)
	w.run(openings[:4000])
	if ratio, pattern := w.run(openings[4000:]), w.catalog.sets[0].pattern(); ratio < 0.99 || !strings.Contains(pattern, "drawn seed 3237998097") {
		t.Errorf("hit ratio %.3f with %q", ratio, pattern)
	}
}

func TestSearchTakesNoMoreTimeThanTheJobHasWaited(t *testing.T) {
	const n = 1000
	w := newWorld(n, n*fileSize*3/10)
	w.run(loader{1, 4, 16}.openings(randperm.Perm(0xc0ffee11, n), 100))
	s := w.catalog.sets[0]
	if spent := time.Duration(w.lastDrawn.Drawn.Allowed) * order.SeedTime; spent == 0 || spent > s.waited {
		t.Errorf("the search was allowed %v, and the job waited %v", spent, s.waited)
	}
}

func TestOwnNumberingIsLearnedFromTheFirstEpoch(t *testing.T) {
	const n = 4000
	shuffled := randperm.Perm(1<<30, n)
	for name, c := range map[string]struct {
		loader
		seed           uint32
		trained, drops int
		validates      bool
	}{
		"random split":         {loader{2, 2, 8}, 0, 3601, 0, true},
		"manifest":             {loader{4, 2, 5}, 42, n, 0, false},
		"one file left out":    {loader{1, 4, 32}, 1, n - 1, 0, false},
		"last batches dropped": {loader{2, 3, 24}, 0, n, n % 48, false},
	} {
		w := newWorld(n, n*fileSize*3/10)
		w.numbers = true
		for epoch := range uint32(4) {
			files := pick(shuffled, randperm.Perm(c.seed+epoch, c.trained))
			openings := c.openings(files[:c.trained-c.drops], 100+100*epoch)
			if c.validates {
				openings = append(openings, c.openings(shuffled[c.trained:], 150+100*epoch)...)
			}
			if ratio := w.run(openings); epoch > 0 && ratio < 0.95 {
				t.Errorf("%s, epoch %d: hit ratio %.3f with %q", name, epoch+1, ratio, w.catalog.sets[0].pattern())
			}
		}
	}
}

func TestShuffleIsFoundWithAnyWorkers(t *testing.T) {
	const n = 3500
	for _, l := range []loader{{1, 8, 32}, {1, 12, 64}, {1, 16, 16}} {
		w := newWorld(n, n*fileSize*3/10)
		w.drawn = 2 * follow.DrawnSlice
		stream := randperm.NewGenerator(7)
		if ratio := w.run(l.openings(randperm.Perm(stream.Advance(10_104), n), 100)); ratio < 0.85 {
			t.Errorf("%+v: hit ratio %.3f", l, ratio)
		}
	}
}

func TestASmallSeedOfAFewWorkersIsFoundInTheirFirstBatches(t *testing.T) {
	const n, first = 3000, 24
	w := newWorld(n, n*fileSize*3/10)
	openings := loader{1, 2, 20}.openings(randperm.Perm(42, n), 100)
	w.run(openings[:first])
	if pattern := w.catalog.sets[0].pattern(); !strings.Contains(pattern, "seed 42") {
		t.Errorf("after %d opens, the pattern is %q", first, pattern)
	}
	if ratio := w.run(openings[first:]); ratio < 0.99 {
		t.Errorf("hit ratio %.3f", ratio)
	}
}
