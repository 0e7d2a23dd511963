package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/base/randperm"
)

// uncutArchive is at a hub that cannot cut slices.
type uncutArchive struct {
	*archive
	whole, sliced int // fetched ranges
}

func (a *uncutArchive) SliceLimits() (site, memory int64) { return a.room, 32 << 20 }

func (a *uncutArchive) Fetch(b *Batch) {
	if !b.Ranges[0].Sliced {
		a.whole += len(b.Ranges)
		a.archive.Fetch(b)
		return
	}
	a.sliced += len(b.Ranges)
	a.pending = append(a.pending, func() { a.Done(a.now, b, Result{Bytes: make([]int64, len(b.Ranges)), Unsliced: true}) })
}

func TestRecordsThatTheHubDoesNotCutAreFetchedWhole(t *testing.T) {
	const samples, planned = 50_000, 100
	a := &uncutArchive{archive: newArchive(samples, 1, 2000, 0.3)}
	a.effects = a
	if err := a.Submit(a.now, a.plan("job", randperm.Perm(1, samples)[:planned])); err != nil {
		t.Fatal(err)
	}
	a.settleDown()
	if a.sliced == 0 || a.whole != planned {
		t.Errorf("of %d records, %d were asked for as slices, and %d whole", planned, a.sliced, a.whole)
	}
}
