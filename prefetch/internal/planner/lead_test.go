package planner

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
)

func TestLargeFirstBatchesAreKeptForAnInferredEpoch(t *testing.T) {
	const n = 12_000
	job := loader{ranks: 1, workers: 8, batch: 64}
	w := newWorld(n, n*fileSize*3/10)
	w.scan = true
	w.run(job.openings(randperm.Perm(42, n), 1))
	const first = 13 * 64 // the sample shows only the start of the last worker's batch
	for i, file := range randperm.Perm(43, n)[:first] {
		if !w.holding[Range{Ino: firstIno + fabric.Ino(file), Len: fileSize}] {
			t.Fatalf("file %d of the next epoch is not cached", i)
		}
	}
	if twice := w.Report(w.now).Jobs[0].Fetched/fileSize - n; twice > first/10 {
		t.Errorf("%d files were fetched twice in one epoch", twice)
	}
}
