package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

func TestASilencedOrderResumesWhileTheJobFollowsIt(t *testing.T) {
	const n = 2000
	w := newWorld(n, 100*fileSize)
	epoch := loader{1, 4, 16}.openings(randperm.Perm(42, n), 100)
	w.run(epoch[:400])
	for account := &w.catalog.sets[0].account; !account.Silenced(model.Order, 4*w.retainer.space); {
		account.Wasted(model.Order, fileSize) // as when another data set takes the space
	}
	w.run(epoch[400:1000])
	if hits := w.run(epoch[1000:]); hits < 0.9 {
		t.Errorf("hit ratio %.2f, want at least 0.9", hits)
	}
}
