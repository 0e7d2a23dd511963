package sitecache

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/cache"
)

// epoch deals some runs to the nodes in a random order, and returns the share of them that the hub has sent.
func (w *world) epoch(random *rand.Rand, first, runs int) float64 {
	const readers = 6
	before, order := w.fetched.Load(), random.Perm(runs)
	for len(order) > 0 {
		var step sync.WaitGroup
		for i, run := range order[:min(readers, len(order))] {
			step.Go(func() { w.nodes[i%len(w.nodes)].read((first+run)*runLength, runLength) })
		}
		step.Wait()
		order = order[min(readers, len(order)):]
	}
	return float64(w.fetched.Load()-before) / float64(runs*runLength)
}

// At best, each epoch but the first saves what the site can hold.
func TestASiteThatIsTooSmallSavesWhatItHolds(t *testing.T) {
	const nodes, runs, chunkSize = 3, 1000, 8000
	for _, held := range []float64{0.3, 0.9} {
		synctest.Test(t, func(t *testing.T) {
			capacity := int64(held * runs * runLength * chunkSize / nodes)
			w := newWorldOf(t, nodes, runs+runs/5, chunkSize, cache.Config{Capacity: capacity, Memory: 256 << 10})
			random, sent := rand.New(rand.NewPCG(1, 2)), 0.0
			for epochs := 1.0; epochs <= 3; epochs++ {
				sent += w.epoch(random, 0, runs)
				saved, bound := 1-sent/epochs, held*(epochs-1)/epochs
				t.Logf("holding %v, %v epochs save %.3f of a possible %.3f", held, epochs, saved, bound)
				if saved < bound-0.05 {
					t.Error("want to be within 0.05")
				}
			}
			for range 3 {
				sent = w.epoch(random, runs, runs/5)
			}
			if sent > 0.1 {
				t.Errorf("of a new data set that fits, the hub still sends %.2f", sent)
			}
		})
	}
}
