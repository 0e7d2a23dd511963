package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/base/randperm"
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
