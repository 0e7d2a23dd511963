package planner

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

// stretch is a part of an epoch, in percent. Epochs from otherJob on belong to a job with another seed and split.
type stretch struct {
	epoch    uint32
	from, to int
}

const otherJob = 42

func (s stretch) of(order []int32) []int32 { return order[len(order)*s.from/100 : len(order)*s.to/100] }

// fixedOrder returns an order that no search finds, and that is the same in all epochs of a job.
func (s stretch) fixedOrder(n int) []int32 { return randperm.Perm(1<<31+s.epoch/otherJob, n) }

// pasts are what a node may have seen before a job's whole epochs, the first of which is next.
var pasts = map[string]struct {
	seen []stretch
	next uint32
}{
	"a short trial":       {[]stretch{{0, 0, 10}}, 0},
	"a long trial":        {[]stretch{{0, 0, 30}}, 0},
	"a late resumption":   {[]stretch{{5, 70, 100}}, 6},
	"an early resumption": {[]stretch{{5, 30, 100}}, 6},
	"a repeated epoch":    {[]stretch{{0, 0, 100}, {1, 0, 50}}, 1},
	"a step back":         {[]stretch{{0, 0, 100}, {1, 0, 50}, {1, 33, 100}}, 2},
	"another job":         {[]stretch{{otherJob, 0, 100}, {otherJob + 1, 0, 100}}, 0},
}

// afterEachPast checks the hit ratio in the last of so many whole epochs. start returns a new node's way to read.
func afterEachPast(t *testing.T, epochs uint32, start func() (*world, func(stretch) float64)) {
	for name, past := range pasts {
		w, read := start()
		for _, s := range past.seen {
			read(s)
			w.now = w.now.Add(3 * time.Second)
		}
		var ratio float64
		for epoch := range epochs {
			ratio = read(stretch{past.next + epoch, 0, 100})
		}
		if ratio < 0.9 {
			t.Errorf("after %s: hit ratio %.3f", name, ratio)
		}
	}
}

func TestRowsAreLearnedAfterAnyPast(t *testing.T) {
	testenv.Long(t)
	const n = 1500
	afterEachPast(t, 3, func() (*world, func(stretch) float64) {
		a := newArchive(n, 1, 110_000, 0.3)
		a.scan = true
		return a.world, func(s stretch) float64 {
			return a.read(loader{1, 4, 16}.openings(s.of(randperm.Perm(7+s.epoch, n)), 1))
		}
	})
}

func TestRepeatedJumpsAreLearnedAfterAnyPast(t *testing.T) {
	testenv.Long(t)
	const n = 1500
	afterEachPast(t, 2, func() (*world, func(stretch) float64) {
		a := newArchive(n, 1, 110_000, 0.3)
		a.around = 128 << 10
		return a.world, func(s stretch) float64 { return a.read(loader{1, 4, 16}.openings(s.of(s.fixedOrder(n)), 1)) }
	})
}

func TestRepeatedFilesAreFollowedAfterAnyPast(t *testing.T) {
	const n = 4000
	var w *world
	afterEachPast(t, 3, func() (*world, func(stretch) float64) {
		w = newWorld(n, n*fileSize*3/10)
		return w, func(s stretch) float64 {
			return w.run(loader{2, 2, 8}.openings(s.of(s.fixedOrder(n)), 100+100*s.epoch))
		}
	})
	if pattern := w.Report(w.now).Jobs[0].Pattern; pattern != "repeated order" {
		t.Errorf("the pattern is %q", pattern)
	}
}

func TestOwnNumberingIsLearnedAfterAnyPast(t *testing.T) {
	testenv.Long(t)
	const n, trained = 4000, 3600
	afterEachPast(t, 3, func() (*world, func(stretch) float64) {
		w := newWorld(n, n*fileSize*3/10)
		w.numbers = true
		var process uint32
		return w, func(s stretch) float64 {
			process += 100
			split := s.fixedOrder(n)
			openings := loader{2, 2, 8}.openings(s.of(pick(split, randperm.Perm(s.epoch, trained))), process)
			if s.to == 100 {
				openings = append(openings, loader{2, 2, 8}.openings(split[trained:], process+50)...)
			}
			return w.run(openings)
		}
	})
}

func TestTrialRunIsNotTheFirstEpoch(t *testing.T) {
	const n = 4000
	w := newWorld(n, n*fileSize*3/10)
	files := randperm.Perm(1<<31, n)
	w.run(loader{1, 4, 16}.openings(files[:128], 100))
	w.now = w.now.Add(3 * time.Second)
	ratio := w.run(loader{1, 4, 16}.openings(files, 200))
	if epochs := w.Report(w.now).Jobs[0].Epochs; ratio < 0.55 || len(epochs) != 1 || epochs[0].Number != 1 {
		t.Errorf("hit ratio %.3f, and epochs %+v", ratio, epochs)
	}
}

func TestJobKeepsItsCountersWhenRecordsAreLearnedAgain(t *testing.T) {
	const n, epochs = 1500, 4
	a := newArchive(n, 1, 110_000, 0.3)
	var ids []int
	for epoch := range uint32(epochs) {
		a.read(loader{1, 4, 16}.openings(randperm.Perm(1<<31+epoch, n), 1))
		ids = append(ids, a.job().ID)
	}
	if job := a.job(); job.ID != ids[1] || job.Epoch != epochs || len(job.Epochs) != epochs || job.Opens < epochs*n*9/10 {
		t.Errorf("jobs %v, and the last is %+v", ids, job)
	}
	listed := len(a.Report(a.now).Jobs)
	a.now = a.now.Add(2 * setIdle)
	a.settleDown()
	if jobs := a.Report(a.now).Jobs; len(jobs) != listed {
		t.Errorf("%d jobs have become %+v", listed, jobs)
	}
}

func TestSamplesOutsideTheRecordsAreCounted(t *testing.T) {
	const n = 1500
	a := newArchive(n, 1, 110_000, 0.3)
	openings := loader{1, 4, 16}.openings(randperm.Perm(1<<31, n), 1)
	a.read(openings[:400])
	a.read(openings)
	if job := a.job(); job.Records == 0 || job.Opens < n || job.Hits > job.Opens/3 {
		t.Errorf("%+v", job)
	}
}

func TestRandomDrawsAreNotLearnedAgainAndAgain(t *testing.T) {
	const n = 3000
	a := newArchive(n, 1, 110_000, 0.3)
	random := rand.New(rand.NewPCG(1, 2))
	for range 10 * n {
		a.read([]opening{{1, random.Int32N(n)}})
	}
	if a.fetched > a.room {
		t.Errorf("%d bytes were fetched ahead into a cache of %d", a.fetched, a.room)
	}
}

func TestLongVisitKeepsItsDataSetInUse(t *testing.T) {
	const n = 200
	w := newWorld(n, n*fileSize*3/10)
	w.run(loader{1, 1, 1}.openings(randperm.Perm(1<<31, n), 100))
	for off := range int64(2 * setIdle / time.Second) {
		w.now = w.now.Add(time.Second)
		w.Observe(&prefetch.Access{At: w.now, Op: prefetch.Read, Ino: firstIno, Off: off, Len: 1, Size: fileSize})
		w.settleDown()
	}
	if job := w.Report(w.now).Jobs[0]; job.Idle > time.Second || job.Held == 0 {
		t.Errorf("idle for %v, and %d bytes held", job.Idle, job.Held)
	}
}

func TestRowsAreLearnedAfterAJobWithAPlan(t *testing.T) {
	const n = 1500
	for _, read := range []int{n / 4, n} {
		a := newArchive(n, 1, 110_000, 0.3)
		a.scan = true
		planned := randperm.Perm(1<<31, n)
		if err := a.Submit(a.now, a.plan("earlier", planned)); err != nil {
			t.Fatal(err)
		}
		a.read(loader{1, 4, 16}.openings(planned[:read], 1))
		a.now = a.now.Add(5 * time.Second)
		var ratio float64
		for epoch := range uint32(3) {
			ratio = a.read(loader{1, 4, 16}.openings(randperm.Perm(7+epoch, n), 1))
		}
		if ratio < 0.9 {
			t.Errorf("after %d planned reads: hit ratio %.3f", read, ratio)
		}
	}
}

func TestSeedIsFoundAfterAJobWithAPlan(t *testing.T) {
	const n = 3000
	w := newWorld(n, n*fileSize*3/10)
	w.scan = true
	planned := randperm.Perm(1<<31, n)
	plan := prefetch.Plan{Job: "earlier"}
	for _, file := range planned {
		plan.Files = append(plan.Files, prefetch.PlanFile{Ino: firstIno + fabric.Ino(file), Parent: setDir, Size: fileSize})
	}
	if err := w.Submit(w.now, plan); err != nil {
		t.Fatal(err)
	}
	w.run(loader{1, 4, 16}.openings(planned, 100))
	w.now = w.now.Add(5 * time.Second)
	if ratio := w.run(loader{1, 4, 16}.openings(randperm.Perm(7, n), 200)); ratio < 0.9 {
		t.Errorf("hit ratio %.3f", ratio)
	}
}

func TestSeedIsFoundAfterAFewFilesHaveComeOrGone(t *testing.T) {
	const n = 3000
	w := newWorld(n, n*fileSize*3/10)
	w.scan = true
	for job, files := range []int{n, n - 3, n + 2} {
		w.files = files
		w.now = w.now.Add(5 * time.Second)
		if ratio := w.run(loader{1, 4, 16}.openings(randperm.Perm(7, files), uint32(100+100*job))); ratio < 0.9 {
			t.Errorf("hit ratio %.3f with %d files", ratio, files)
		}
	}
}
