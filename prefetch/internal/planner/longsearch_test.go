package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
)

// slowSearcher gives a search one step for so many visits.
type slowSearcher struct {
	*world
	visitsPerStep int
	job           *Search
	lastScan      *Search
}

func newSlowSearcher(files, visitsPerStep int) *slowSearcher {
	w := &slowSearcher{world: newWorld(files, int64(files)*fileSize/10), visitsPerStep: visitsPerStep}
	w.Planner.effects = w
	return w
}

func (w *slowSearcher) Search(job *Search) {
	w.job = job
	if job.Prefix > 0 {
		w.lastScan = job
	}
}

func (w *slowSearcher) run(openings []opening) (ratio float64) {
	for i := range openings {
		ratio += w.world.run(openings[i:i+1]) / float64(len(openings))
		if job := w.job; job != nil && i%w.visitsPerStep == 0 && (job.Drawn != nil || job.Step()) {
			w.job = nil
			w.Searched(job)
		}
	}
	return ratio
}

func TestAFutileScanDoesNotHoldUpTheNextEpoch(t *testing.T) {
	const n = 2000
	w, manifest := newSlowSearcher(n, 14), randperm.Perm(1<<30, n)
	w.run(loader{1, 4, 8}.openings(pick(manifest, randperm.Perm(42, n)), 100))
	if w.lastScan == nil || w.lastScan != w.job && !w.lastScan.Paused() {
		t.Fatal("no scan outlasts the epoch")
	}
	if ratio := w.run(loader{1, 4, 8}.openings(pick(manifest, randperm.Perm(43, n)), 200)); ratio < 0.8 {
		t.Errorf("hit ratio %.3f", ratio)
	}
}

func TestAScanGoesOnInLaterEpochs(t *testing.T) {
	testenv.Long(t)
	const n, seed = 1000, 400_000
	w := newSlowSearcher(n, 10)
	var ratio float64
	for epoch := range uint32(12) {
		ratio = w.run(loader{1, 4, 8}.openings(randperm.Perm(seed+epoch, n), 0))
	}
	if ratio < 0.95 {
		t.Errorf("hit ratio %.3f", ratio)
	}
}
