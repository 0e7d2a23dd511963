package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
)

func TestAKnownOrderLeavesMoreOfTheCacheToOthers(t *testing.T) {
	const n = 1000
	w := newWorld(n, n*fileSize/2)
	known, unknown := w.catalog.newSet(detect.Candidate{}, n), w.catalog.newSet(detect.Candidate{}, n)
	for ino := firstIno; ino < firstIno+n; ino++ {
		w.catalog.claim(known, ino, fileSize)
		w.catalog.claim(unknown, ino+n, fileSize)
	}
	known.orders.AddPlan(new(known.forOrders()), "job", randperm.Identity(n))
	w.retainer.divideSpace()
	if known.share == 0 || 2*known.share > unknown.share {
		t.Errorf("%d bytes for the known order and %d for the other, want a share of less than a third", known.share, unknown.share)
	}
}
