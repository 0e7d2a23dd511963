package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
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
		if len(w.catalog.sets) != 1 || len(r.Jobs[0].Plans) != c.ranks || r.Total.Wasted > n*fileSize/5 {
			t.Errorf("%+v: %d data sets, plans of %q, %d bytes wasted", c, len(w.catalog.sets), r.Jobs[0].Plans, r.Total.Wasted)
		}
	}
}

func TestTheFirstBatchesOfAllWorkersAreFetchedBeforeAnEpoch(t *testing.T) {
	const n, ranks, atOnce = 8000, 8, 4 * 2 * 12 // workers, batches and samples of a rank
	w := newWorld(n, n*fileSize*3/10)
	epochs := [][]int32{randperm.Perm(1<<31, n), randperm.Perm(1<<31+1, n)}
	for _, files := range epochs {
		for rank := range ranks {
			if err := w.Submit(w.now, planOf(fmt.Sprint("rank", rank), setDir, randperm.Shard(files, ranks, rank))); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.readAll(epochs[0])
	for i, file := range epochs[1][:ranks*atOnce] {
		if !w.holding[Range{Ino: firstIno + fabric.Ino(file), Len: fileSize}] {
			t.Fatalf("file %d of the next epoch is not cached", i)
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

// submitShuffle submits a plan of all files, in an order that no search finds, and returns that.
func (w *world) submitShuffle(t *testing.T, job string, seed int) []int32 {
	files := randperm.Perm(1<<31+uint32(seed), w.files)
	if err := w.Submit(w.now, planOf(job, setDir, files)); err != nil {
		t.Fatal(err)
	}
	w.settleDown()
	return files
}

func TestPlansOfEndedJobsCostTheNextNothing(t *testing.T) {
	const n, runs = 1600, 10
	for _, seeds := range []int{1, runs + 1} {
		w := newWorld(n, n*fileSize*3/10)
		for run := range runs {
			files := w.submitShuffle(t, fmt.Sprint("ended", run), run%seeds)
			w.submitShuffle(t, fmt.Sprint("ended", run), 100+run%seeds)
			w.readAll(files[:250])
			w.now = w.now.Add(5 * time.Second)
		}
		before := w.Report(w.now).Total.Fetched
		hits := w.readAll(w.submitShuffle(t, "last", runs%seeds))
		r := w.Report(w.now)
		if fetched := (r.Total.Fetched - before) / fileSize; hits < 0.98 || fetched > n || !slices.Equal(r.Jobs[0].Plans, []string{"last"}) {
			t.Errorf("%d seeds: hit ratio %.2f, %d files fetched, plans of %q", seeds, hits, fetched, r.Jobs[0].Plans)
		}
	}
}

func TestASlowJobKeepsItsPlanBesideAFastOne(t *testing.T) {
	const n, steps, batch = 8000, 10, 32
	w := newWorld(n, n*fileSize/10)
	slow, fast := w.submitShuffle(t, "slow", 1), w.submitShuffle(t, "fast", 2)
	for step := range steps { // each takes four seconds
		slowHits := w.readAll(slow[step*batch:][:batch])
		fastHits := w.readAll(fast[step*n/steps:][:n/steps])
		if step > 1 && min(slowHits, fastHits) < 0.98 {
			t.Errorf("step %d: hit ratios %.2f and %.2f", step, slowHits, fastHits)
		}
	}
}

func TestAJobIsToldThatItDoesNotFollowItsPlan(t *testing.T) {
	w := newWorld(1000, 300*fileSize)
	w.submitShuffle(t, "job", 1)
	w.readAll(randperm.Perm(1<<30, 1000)[:300])
	job := &prefetch.Job{Read: 100, WaitedBytes: 50, Waited: time.Minute, Plans: w.Report(w.now).Jobs[0].Plans}
	if got := fmt.Sprint(w.advisor.advice(w.catalog.sets[0], job)); !strings.Contains(got, "do not follow") {
		t.Errorf("the advice is %s", got)
	}
}

func TestAPlanIsFollowedFromWhereItsJobResumes(t *testing.T) {
	const n = 8000
	for _, ranks := range []int{1, 4} {
		w := newWorld(n, n*fileSize*3/10)
		epochs := [][]int32{randperm.Perm(1<<31, n), randperm.Perm(1<<31+1, n)}
		for _, files := range epochs {
			for rank := range ranks {
				if err := w.Submit(w.now, planOf(fmt.Sprint("rank", rank), setDir, randperm.Shard(files, ranks, rank))); err != nil {
					t.Fatal(err)
				}
			}
		}
		w.settleDown()
		job := loader{ranks: ranks, workers: 4, batch: 16}
		for i, files := range [][]int32{epochs[0][n*44/100:], epochs[1]} {
			if hits := w.run(job.openings(files, uint32(1+100*i))); hits < 0.95 {
				t.Errorf("%d ranks: the hit ratio of epoch %d is %.2f", ranks, i+1, hits)
			}
		}
	}
}

func TestAnEpochInShortPlansIsFetchedAhead(t *testing.T) {
	const n, part = 960, 96
	a, samples, job := newArchive(n, 1, 30_000, 30), randperm.Perm(1<<30, n), loader{1, 4, 16}
	hits, planned := 0.0, 0
	for i, o := range job.openings(samples, 1) {
		for ; planned < n && planned <= i+2*job.workers*job.batch; planned += part {
			if err := a.Submit(a.now, a.plan("job", samples[planned:][:part])); err != nil {
				t.Fatal(err)
			}
			a.settleDown()
		}
		a.now = a.now.Add(100 * time.Millisecond)
		hits += a.read([]opening{o})
	}
	if hits < 0.99*n {
		t.Errorf("hit ratio %.3f", hits/n)
	}
}
