package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// slicedArchive counts the ranges that are fetched as slices and whole.
type slicedArchive struct {
	*archive
	whole, sliced int // fetched ranges
}

func (a *slicedArchive) SliceLimits() (site, memory int64) { return a.room, 32 << 20 }

func (a *slicedArchive) Fetch(b *Batch) {
	if !b.Ranges[0].Sliced {
		a.whole += len(b.Ranges)
		a.archive.Fetch(b)
		return
	}
	a.sliced += len(b.Ranges)
	a.pending = append(a.pending, func() { a.Done(a.now, b, Result{Bytes: make([]int64, len(b.Ranges))}) })
}

func TestSlicedPiecesAreHeldUntilTheyExpire(t *testing.T) {
	a := &slicedArchive{archive: newArchive(1000, 1, 2000, 0.3)}
	holds := &countedHolds{slicedArchive: a}
	a.effects = holds
	for i := range int64(2) {
		a.catalog.loose.view.ExpectSlice(model.Format, 0, record{Ino: 7, Off: i << 20, Len: 16 << 10})
		a.settleDown()
	}
	if a.sliced != 2 || a.whole != 0 || holds.unheld != 0 {
		t.Errorf("%d slices and %d whole pieces were fetched, and %d let go; want two slices", a.sliced, a.whole, holds.unheld)
	}
	a.Step(a.now.Add(time.Minute))
	if holds.unheld != 2 || a.dispatcher.slicedBytes != 0 {
		t.Errorf("after their lifetime %d pieces were let go, and %d bytes still count as sliced", holds.unheld, a.dispatcher.slicedBytes)
	}
}

type countedHolds struct {
	*slicedArchive
	unheld int
}

func (c *countedHolds) Retain(_ Range, how Retention) {
	if how == Unhold {
		c.unheld++
	}
}
