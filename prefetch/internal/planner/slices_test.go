package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/base/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/model"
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

func TestSlicedPiecesAreHeldUntilTheyExpireAndEndWithAHubThatCannotCut(t *testing.T) {
	a := &uncutArchive{archive: newArchive(1000, 1, 2000, 0.3)}
	holds := &countedHolds{uncutArchive: a}
	a.effects = holds
	for i := range int64(2) {
		a.catalog.loose.view.ExpectSlice(model.Format, 0, record{Ino: 7, Off: i << 20, Len: 16 << 10})
		a.settleDown()
	}
	if a.sliced != 1 || a.whole != 1 || holds.unheld != 1 {
		t.Errorf("%d slices and %d whole pieces were fetched, and %d let go; want one each", a.sliced, a.whole, holds.unheld)
	}
	a.Step(a.now.Add(time.Minute))
	if holds.unheld != 2 || a.dispatcher.slicedBytes != 0 {
		t.Errorf("after their lifetime %d pieces were let go, and %d bytes still count as sliced", holds.unheld, a.dispatcher.slicedBytes)
	}
}

type countedHolds struct {
	*uncutArchive
	unheld int
}

func (c *countedHolds) Retain(_ Range, how Retention) {
	if how == Unhold {
		c.unheld++
	}
}
