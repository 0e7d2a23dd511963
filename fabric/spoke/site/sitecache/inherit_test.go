package sitecache

import (
	"testing"
	"testing/synctest"
	"time"
)

// join adds a node to a running site.
func (w *world) join(share int64) *node {
	n := w.add("site", share)
	must(w.t, n.site.Join([]string{w.nodes[0].site.Addr()}))
	w.awaitMembers(w.nodes)
	return n
}

func TestNewNodesTakeTheirSharesFromTheirNeighbours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 100)
		w.join(0).read(0, len(w.refs)/2)
		time.Sleep(seniority)
		first := w.add("site", 1) // the two start at the same time
		must(t, first.site.Join([]string{w.nodes[0].site.Addr()}))
		second := w.join(1)
		if copies := w.readAll(first); copies != 0.5 {
			t.Errorf("the hub has sent %v copies, and half of the set was new to the site", copies)
		}
		for i, ref := range w.refs {
			for _, n := range []*node{first, second} {
				if n.site.Owns(w.runOf(i)) && !n.store.Has(ref) {
					t.Fatalf("a new owner lacks chunk %d", i)
				}
			}
			if old := w.nodes[0]; i >= len(w.refs)/2 && !old.site.Owns(w.runOf(i)) && old.store.Has(ref) {
				t.Fatalf("a former owner has fetched chunk %d", i)
			}
		}
	})
}

func TestTheHubStandsInForAFormerOwner(t *testing.T) {
	for name, fail := range map[string]func(old *node){
		"freezes": func(old *node) { old.host.delay.Store(int64(time.Hour)) },
		"lies":    func(old *node) { old.lies.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 20)
				w.readAll(w.nodes[0])
				time.Sleep(seniority)
				heir := w.join(1 << 40) // it owns everything
				fail(w.nodes[0])
				began := time.Now()
				if copies := w.readAll(heir); copies != 1 || time.Since(began) >= 2*silence {
					t.Errorf("%v copies in %v", copies, time.Since(began))
				}
			})
		})
	}
}
