package sim

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// calmRTT is the round trip between a spoke and the hub of a calm world.
const calmRTT = 100 * time.Millisecond

// calm runs f in a world without faults, to count calls and virtual time. It has a site for each spoke.
func calm(t *testing.T, spokes int, cfg spoke.Config, f func(t *testing.T, w *world, sites []fabric.FS)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		w := &world{t: t, ctx: ctx, start: time.Now(), rng: rand.New(rand.NewPCG(0, 0)), chance: newChance(0), healed: true,
			faults: faults{near: calmRTT / 2, far: calmRTT / 2}, config: cfg}
		w.chance.start = w.start
		w.hubs = newHubs(w)
		defer w.bg.Wait()
		defer stop()
		for _, h := range w.hubs.nodes {
			h.begin()
		}
		var sites []fabric.FS
		for i := range spokes {
			n := newNode(w, i)
			if err := n.begin(); err != nil {
				t.Fatal(err)
			}
			defer n.halt()
			w.nodes, sites = append(w.nodes, n), append(sites, n.running(ctx).portal.As(fabric.Root()))
		}
		f(t, w, sites)
	})
}

// count is how many calls of some kinds have been made over the link.
func (l *wan) count(kinds ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, kind := range kinds {
		n += l.calls[kind]
	}
	return n
}
