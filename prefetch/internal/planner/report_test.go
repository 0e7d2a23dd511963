package planner

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
)

func TestWhatAPlanLeavesOutBelongsToItsJob(t *testing.T) {
	const n = 1200
	a := newArchive(n, 1, 110_000, 0.3)
	l, samples := loader{1, 4, 16}, randperm.Perm(1, n)
	a.read(l.openings(samples[:100], 10))
	before := a.job()
	if err := a.Submit(a.now, a.plan("job", samples[100:])); err != nil {
		t.Fatal(err)
	}
	a.read(l.openings(samples[100:], 20))
	jobs := a.Report(a.now).Jobs
	if len(jobs) != 2 || jobs[1].ID != 0 || jobs[0].Read < before.Read+(n-100)*a.length {
		t.Errorf("after %d bytes without a plan, the jobs are %+v", before.Read, jobs)
	}
}

func TestAPlanThatArrivesDuringAReadIsReported(t *testing.T) {
	const n = 100
	w := newWorld(n, 1<<30)
	access := prefetch.Access{Op: prefetch.Read, Ino: firstIno, Len: fileSize, Size: fileSize, Hit: prefetch.Miss}
	w.Observe(&access)
	if err := w.Submit(w.now, planOf("job", setDir, randperm.Identity(n))); err != nil {
		t.Fatal(err)
	}
	access.Op, access.At = prefetch.Wait, w.now.Add(time.Millisecond)
	w.Observe(&access)
	if jobs := w.Report(access.At).Jobs; len(jobs) != 2 || len(jobs[0].Plans) != 1 {
		t.Errorf("the jobs are %+v", jobs)
	}
}

func TestDrawsWithReplacementHaveNoEpochs(t *testing.T) {
	const n = 1000
	w := newWorld(n, n*fileSize/3)
	random := rand.New(rand.NewPCG(1, 2))
	for pass := range 4 {
		draws := make([]int32, n)
		for i := range draws {
			draws[i] = random.Int32N(1 + random.Int32N(n))
		}
		w.run(loader{1, 4, 16}.openings(draws, 10))
		if job := w.Report(w.now).Jobs[0]; job.ID == 0 || job.Epoch != 0 || job.Epochs != nil {
			t.Errorf("after pass %d, job %d (%s) is in epoch %d", pass, job.ID, job.Pattern, job.Epoch)
		}
	}
}

func TestWorkersThatReadInOrderAreNotTakenForRandom(t *testing.T) {
	const n = 4000
	for _, l := range []loader{{1, 6, 3}, {1, 4, 16}, {4, 2, 8}} {
		a := newArchive(n, 1, 30_000, 2) // so that a unit stays after its first read
		hits := a.read(l.openings(randperm.Identity(n), 10))
		if job := a.job(); hits < 0.9 || job.ID != 0 {
			t.Errorf("%+v: hit ratio %.2f, pattern %q", l, hits, job.Pattern)
		}
	}
}

func TestAReadCountsWhatItFetches(t *testing.T) {
	for want, read := range map[int64]prefetch.Access{
		70_000: {Hit: prefetch.Miss, Missing: 70_000},
		page:   {Hit: prefetch.Miss},
		0:      {Hit: prefetch.Late},
	} {
		w := newWorld(0, 1<<30)
		read.Op, read.Ino, read.Len, read.Size = prefetch.Read, firstIno, page, page
		w.Observe(&read)
		if got := w.Report(w.now).Jobs[0].Fetched; got != want {
			t.Errorf("%+v counts as %d bytes, want %d", read, got, want)
		}
	}
}

func TestDrawsInsideALargeFileHaveNoEpochs(t *testing.T) {
	const n = 1200
	a := newArchive(n, 1, 110_000, 0.3)
	random := rand.New(rand.NewPCG(1, 2))
	for pass := range 4 {
		draws := make([]int32, n)
		for i := range draws {
			draws[i] = random.Int32N(n)
		}
		a.read(loader{1, 4, 16}.openings(draws, 10))
		if job := a.job(); pass > 0 && (job.ID == 0 || job.Epoch != 0) { // the first repeats may be a restart
			t.Errorf("after pass %d, job %d (%s) is in epoch %d", pass, job.ID, job.Pattern, job.Epoch)
		}
	}
}
