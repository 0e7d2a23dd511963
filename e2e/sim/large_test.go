package sim

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// Three changes elsewhere cost a site that knows 50 pages of a directory a few of them, whenever its listing begins.
func TestChangeDoesNotCostALargeListing(t *testing.T) {
	calm(t, 2, spoke.Config{Page: 4}, func(t *testing.T, w *world, sites []fabric.FS) {
		createAll(t, sites[0], "old", 200)
		countRoot(t, sites[1])
		for i := range 12 {
			pages := w.nodes[1].link.count("list")
			var wg sync.WaitGroup
			for j := range 3 {
				wg.Go(func() {
					time.Sleep(time.Duration(j) * calmRTT * 3 / 4) // they overlap
					createAll(t, sites[0], fmt.Sprint("new", i, j), 1)
				})
			}
			time.Sleep(time.Duration(i) * calmRTT / 3)
			n := countRoot(t, sites[1])
			if pages = w.nodes[1].link.count("list") - pages; n < 200+3*i || n > 203+3*i || pages > 10 {
				t.Errorf("round %d: %d entries by %d calls", i, n, pages)
			}
			wg.Wait()
		}
	})
}

func TestKnownEntriesAreBounded(t *testing.T) {
	calm(t, 2, spoke.Config{Entries: 16}, func(t *testing.T, w *world, sites []fabric.FS) {
		link := w.nodes[1].link
		asks := func(i int) bool {
			before := link.count("lookup")
			if _, err := sites[1].Lookup(t.Context(), fabric.RootIno, fmt.Sprint("none", i)); !errors.Is(err, fabric.NotExist) {
				t.Error(err)
			}
			return link.count("lookup") > before
		}
		for i := range 24 {
			asks(i)
		}
		if last, first := asks(23), asks(0); last || !first {
			t.Errorf("the hub is asked for the last absence: %v; for the first: %v", last, first)
		}
		createAll(t, sites[0], "file", 20)
		if n := countRoot(t, sites[1]) + countRoot(t, sites[1]); n != 40 || link.count("list") != 2 {
			t.Errorf("two listings of more than is kept: %d entries by %d calls", n, link.count("list"))
		}
	})
}

// Names in a directory of 15 pages are made locally at once if it is known, else when the run has paid for that.
func TestStepsInALargeDirectory(t *testing.T) {
	for _, c := range []struct {
		known                  bool
		files, commands, pages int // made; sent and listed for that at most
	}{{true, 600, 10, 0}, {false, 50, 50, 4}, {false, 1000, 550, 60}} {
		calm(t, 2, spoke.Config{Page: 64}, func(t *testing.T, w *world, sites []fabric.FS) {
			createAll(t, sites[0], "old", 15*64)
			if c.known {
				countRoot(t, sites[1])
			}
			link := w.nodes[1].link
			commands, pages := link.count("apply"), link.count("list")
			createAll(t, w.nodes[1].running(t.Context()).portal.As(fabric.Cred{Commit: fabric.CommitSync}), "new", c.files)
			if commands, pages = link.count("apply")-commands, link.count("list")-pages; commands > c.commands || pages > c.pages {
				t.Errorf("%+v: %d commands, %d pages", c, commands, pages)
			}
			if n := countRoot(t, sites[0]); n != 15*64+c.files {
				t.Errorf("%+v: %d entries", c, n)
			}
		})
	}
}
