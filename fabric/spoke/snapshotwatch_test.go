package spoke_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// dropCounter counts the invalidations that a kernel would get.
type dropCounter struct{ atomic.Int32 }

func (c *dropCounter) Invalidate(ctx context.Context, _ []fabric.Key) error {
	return c.InvalidateAll(ctx)
}

func (c *dropCounter) InvalidateAll(context.Context) error {
	c.Add(1)
	return nil
}

func TestKernelsDropASnapshotOnlyWhenAccessEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, 30)
		policy.StaleOK = time.Minute
		watch := func(s *local.Spoke) *dropCounter {
			showSet(t, s, policy).epoch(30)
			kernel := &dropCounter{}
			_, stop := s.Portal("set").Watch(kernel)
			t.Cleanup(stop)
			return kernel
		}
		expect := func(kernel *dropCounter, after string, wait time.Duration, want int32) {
			t.Helper()
			time.Sleep(wait)
			if got := kernel.Swap(0); got != want {
				t.Errorf("after %s: %d invalidations, want %d", after, got, want)
			}
		}
		node := h.Shaped("node", spoke.Config{Inodes: 16}, local.ParseShape(t, "20ms,1gbit"), 64<<20)
		kernel := watch(node)
		writeCatalogue(t, h, policy)
		showSet(t, node, policy).epoch(30)
		h.ReplaceLeader()
		expect(kernel, "a catalogue, evictions and a new leader", 20*time.Second, 0)

		far, link := h.Far("far", spoke.Config{}, rtt)
		farKernel := watch(far)
		link.Sever()
		expect(farKernel, "half of stale-ok", policy.StaleOK/2, 0)
		expect(farKernel, "all of stale-ok", policy.StaleOK, 1)
		link.Heal()
		time.Sleep(10 * time.Second)
		far.Site.Remove("set")
		expect(farKernel, "the portal's removal", 2*time.Second, 1)

		mounted := node.Portal("set")
		if err := h.Engine().DropSnapshot(t.Context(), "v1"); err != nil {
			t.Fatal(err)
		}
		expect(kernel, "the snapshot's removal", 5*time.Second, 1)
		if mounted.Policy().Allows("fuse") {
			t.Error("the mount would keep its copies for passthrough")
		}
	})
}
