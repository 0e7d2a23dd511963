package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

func TestReportByEpoch(t *testing.T) {
	const n = 400
	w := newWorld(n, n*fileSize)
	w.readAll(randperm.Perm(1, n))
	w.readAll(randperm.Perm(2, n))
	for i, file := range randperm.Perm(3, n) {
		a := access(w.now.Add(5*time.Millisecond), file)
		if w.Observe(&a); i >= n/4*3 {
			a.Op, a.Hit, a.Waited = prefetch.Wait, prefetch.Miss, time.Millisecond
			w.Observe(&a)
		}
		w.settleDown()
	}
	job := w.Report(w.now).Jobs[0]
	if len(job.Epochs) != 3 {
		t.Fatalf("epochs: %+v", job.Epochs)
	}
	var opens, hits int64
	for i, e := range job.Epochs {
		wantMisses := int64(i / 2 * n / 4)
		if opens, hits = opens+e.Opens, hits+e.Hits; e.Number != i+1 || e.Opens-e.Hits != wantMisses || e.Waited != time.Duration(wantMisses)*time.Millisecond {
			t.Errorf("epoch %d is %+v, want %d misses", i+1, e, wantMisses)
		}
	}
	if opens != job.Opens || hits != job.Hits {
		t.Errorf("the epochs have %d opens and %d hits, and the job %d and %d", opens, hits, job.Opens, job.Hits)
	}

	for seed := range prefetch.MaxEpochReports {
		w.readAll(randperm.Perm(uint32(4+seed), n))
	}
	job = w.Report(w.now).Jobs[0]
	if len(job.Epochs) != prefetch.MaxEpochReports || job.Epochs[len(job.Epochs)-1].Number != job.Epoch {
		t.Errorf("in epoch %d the report has %d epochs", job.Epoch, len(job.Epochs))
	}
}

func TestEpochsAreCountedByTheSamplersOrder(t *testing.T) {
	testenv.Long(t)
	const secret = 1 << 30
	for name, c := range map[string]struct {
		files, nodes int
		loader       loader
		seeds        []uint32
	}{
		"one of eight nodes": {40_000, 8, loader{1, 4, 8}, []uint32{0, 1, 2, 3, 4}},
		"one of two nodes":   {3000, 2, loader{1, 8, 16}, []uint32{0, 1, 2, 3, 4}},
		"several ranks":      {3000, 1, loader{4, 2, 16}, []uint32{0, 1, 2, 3, 4}},
		"few files":          {100, 1, loader{1, 2, 4}, []uint32{0, 1, 2, 3, 4, 5, 6}},
		"no set_epoch":       {2000, 1, loader{1, 4, 8}, []uint32{0, 0, 0, 0, 0}},
		"the order is lost":  {2000, 1, loader{1, 4, 8}, []uint32{0, 1, secret, secret + 9, secret + 99}},
		"that, few files":    {100, 1, loader{1, 2, 4}, []uint32{0, 1, 2, secret, secret + 9, secret + 99}},
	} {
		w := newWorld(c.files, int64(c.files)*fileSize/10)
		w.scan = true
		w.seeds = 1 << 14
		for i, seed := range c.seeds {
			w.run(c.loader.openings(randperm.Shard(randperm.Perm(seed, c.files), c.nodes, 0), 100*uint32(i+1)))
			job, opens := w.Report(w.now).Jobs[0], int64(c.files/c.nodes)
			if job.Epoch != i+1 || len(job.Epochs) != i+1 || i > 0 && job.Epochs[i].Opens < opens*3/4 {
				t.Errorf("%s: epoch %d is reported as %d: %+v", name, i+1, job.Epoch, job.Epochs)
				break
			}
		}
	}
}
