package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/base/randperm"
)

// siteWorld has memory for 100 files.
type siteWorld struct{ *world }

func (siteWorld) TransitRoom() int64 { return 100 * fileSize }

func TestANodeOfASiteHoldsOnlyWhatItReadsNext(t *testing.T) {
	const n = 2000
	w := newWorld(n, n*fileSize/2)
	w.effects, w.scan = siteWorld{w}, true
	w.readAll(randperm.Perm(3, n))
	hits := w.readAll(randperm.Perm(4, n)[:n/2])
	if held := w.held / fileSize; hits < 0.99 || held > 200 {
		t.Errorf("%.3f hits, with %d files held", hits, held)
	}
}
