package planner

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/base/randperm"
)

func TestPlansOfSeveralRanksWithValidation(t *testing.T) {
	const n, trained = 3000, 2700
	split := randperm.Perm(1<<30, n)
	for _, c := range []struct {
		loader
		early      int  // epochs by which a plan comes early
		ownFolders bool // so that the first plans look unrelated
	}{{loader{2, 2, 8}, 1, false}, {loader{4, 2, 16}, 0, false}, {loader{8, 2, 4}, 1, false}, {loader{4, 1, 8}, 0, true}} {
		w := newWorld(n, n*fileSize*3/10)
		orderOf := func(epoch int) []int32 { return pick(split, randperm.Perm(1<<31+uint32(epoch), trained)) }
		for epoch, submitted := 0, 0; epoch < 4; epoch++ {
			for rank := range c.ranks {
				dir := setDir
				if c.ownFolders {
					dir += fabric.Ino(1 + rank)
				}
				for e := submitted; e <= epoch+c.early; e++ {
					if err := w.Submit(w.now, planOf(fmt.Sprint("rank", rank), dir, randperm.Shard(orderOf(e), c.ranks, rank))); err != nil {
						t.Fatal(err)
					}
					w.settleDown()
				}
			}
			submitted = epoch + c.early + 1
			training, validation := w.run(c.openings(orderOf(epoch), 0)), w.run(c.openings(split[trained:], 0))
			if training < 0.99 || validation < 0.9 || epoch > 0 && validation < 0.98 {
				t.Errorf("%+v, epoch %d: hit ratios %.3f in training and %.3f in validation", c, epoch+1, training, validation)
			}
		}
		r := w.Report(w.now)
		if len(w.sets) != 1 || len(r.Jobs[0].Plans) != c.ranks || r.Total.Wasted > n*fileSize/5 {
			t.Errorf("%+v: %d data sets, plans of %q, %d bytes wasted", c, len(w.sets), r.Jobs[0].Plans, r.Total.Wasted)
		}
	}
}

func TestFinishedPlansMakeRoomForNewJobs(t *testing.T) {
	w := newWorld(100, 100*fileSize)
	files := randperm.Perm(1, 100)
	for job := range 2 * MaxPlans {
		if err := w.Submit(w.now, planOf(fmt.Sprint("run", job), setDir, files)); err != nil {
			t.Fatal(job, err)
		}
		w.readAll(files)
	}
	var err error
	for job := 0; job <= MaxPlans && err == nil; job++ {
		err = w.Submit(w.now, planOf(fmt.Sprint("waiting", job), setDir, files))
	}
	if err == nil {
		t.Error("plans that nobody reads have no limit")
	}
}
