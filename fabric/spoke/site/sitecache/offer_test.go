package sitecache

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// write caches all of the world's chunks at a node, and offers them.
func (n *node) write() {
	for _, ref := range n.w.refs {
		n.store.Add(ref, storage.Chunk, n.w.raw[ref])
	}
	n.site.Offer(namespaceID, slices.Collect(slices.Chunk(n.w.refs, runLength)))
	time.Sleep(2 * takeTime) // simulated
}

func TestWhatOneNodeWritesOthersReadWithoutTheHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 100)
		w.nodes[0].write()
		if w.readAll(w.nodes[1:]...); w.fetched.Load() != 0 {
			t.Errorf("the hub has sent %d blobs", w.fetched.Load())
		}
	})
}

func TestANodeThatTakesNoOffersCostsOnlyItsShare(t *testing.T) {
	for name, hinder := range map[string]func(*node){
		"older release": func(n *node) { n.site.handlers.Delete(serviceOffer) },
		"no grant":      func(n *node) { n.withdrawn.Store(true) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, 100)
			other := w.nodes[3]
			hinder(other)
			w.nodes[0].write()
			if slices.ContainsFunc(w.refs, other.store.Has) || w.fetched.Load() != 0 {
				t.Errorf("%s: the node has taken blobs, or the hub has sent some", name)
			}
			owned := 0
			for i := range w.refs {
				if other.site.Owns(w.runOf(i)) {
					owned++
				}
			}
			if w.readAll(w.nodes[1]); w.fetched.Load() != int64(owned) {
				t.Errorf("%s: the hub has sent %d blobs, and the node owns %d", name, w.fetched.Load(), owned)
			}
		})
	}
}

func TestOffersWaitUntilTheNodeHasJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, joined := newWorld(t, 2, 100), make(chan struct{})
		writer, other := w.nodes[0], w.nodes[1]
		writer.site.deps.MayOffer = func(context.Context) bool {
			<-joined
			return true
		}
		if writer.write(); slices.ContainsFunc(w.refs, other.store.Has) {
			t.Error("blobs were offered too soon")
		}
		close(joined)
		writer.site.AwaitOffers(t.Context())
		if w.readAll(other); w.fetched.Load() != 0 {
			t.Errorf("the hub has sent %d blobs", w.fetched.Load())
		}
	})
}
