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

// createAll makes n empty files in the root, and returns when all nodes have heard of it.
func createAll(t *testing.T, fs fabric.FS, prefix string, n int) {
	for i := range n {
		if _, _, err := fs.Make(t.Context(), fabric.RootIno, fmt.Sprint(prefix, i), fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
			t.Error(err)
		}
	}
	time.Sleep(time.Second)
}

// countRoot counts the entries of the root.
func countRoot(t *testing.T, fs fabric.FS) (n int) {
	for _, err := range fs.ReadDir(t.Context(), fabric.RootIno, fabric.Pos{}) {
		if err != nil {
			t.Fatal(err)
		}
		n++
	}
	return n
}

// TestDSurvivesChangesOfOthers: a site goes on using a directory while another creates in it, and asks the hub
// for nothing but the attributes of the new files.
func TestDSurvivesChangesOfOthers(t *testing.T) {
	calm(t, 2, spoke.Config{}, func(t *testing.T, w *world, sites []fabric.FS) {
		writer, reader, link, ctx := sites[0], sites[1], w.nodes[1].link, t.Context()
		createAll(t, writer, "old", 100)
		for range 2 { // the first does not wait for all of the writer's W
			countRoot(t, reader)
			time.Sleep(5 * time.Second)
		}
		names, attributes := link.count("lookup", "list"), link.count("acquire")
		var wg sync.WaitGroup
		wg.Go(func() { createAll(t, writer, "new", 50) })
		for i := range 500 {
			_, err := reader.Lookup(ctx, fabric.RootIno, fmt.Sprint("old", i%200))
			if there := i%200 < 100; there && err != nil || !there && !errors.Is(err, fabric.NotExist) {
				t.Error(i, err)
			}
			time.Sleep(calmRTT / 2)
		}
		wg.Wait()
		_, _, err := writer.Rename(ctx, fabric.RootIno, "old0", fabric.RootIno, "old1", fabric.RenameReplace)
		time.Sleep(time.Second)
		if _, gone := reader.Lookup(ctx, fabric.RootIno, "old0"); err != nil || !errors.Is(gone, fabric.NotExist) {
			t.Error(err, gone)
		}
		here, _ := reader.Stat(ctx, fabric.RootIno)
		there, _ := writer.Stat(ctx, fabric.RootIno)
		if n := countRoot(t, reader); n != 149 || here.Version() != there.Version() {
			t.Errorf("%d entries in %+v, want 149 in %+v", n, here, there)
		}
		if names, attributes = link.count("lookup", "list")-names, link.count("acquire")-attributes; names != 0 || attributes != 1 {
			t.Errorf("%d calls for names and %d for attributes, want 0 and 1", names, attributes)
		}
	})
}

func TestListingCompletesBesideCreates(t *testing.T) {
	calm(t, 2, spoke.Config{Page: 4, IdleDeltas: 100}, func(t *testing.T, w *world, sites []fabric.FS) {
		createAll(t, sites[0], "old", 60)
		var wg sync.WaitGroup
		wg.Go(func() {
			time.Sleep(12 * calmRTT) // the first pages have come
			if _, err := sites[0].Remove(t.Context(), fabric.RootIno, "old0", fabric.RemoveFile, fabric.Cond{}); err != nil {
				t.Error(err)
			}
			createAll(t, sites[0], "new", 5)
		})
		countRoot(t, sites[1])
		wg.Wait()
		pages := w.nodes[1].link.count("list")
		if n := countRoot(t, sites[1]); n != 64 || w.nodes[1].link.count("list") != pages {
			t.Errorf("%d entries by %d calls, want 64 by none", n, w.nodes[1].link.count("list")-pages)
		}
	})
}

func TestUnusedDStopsHoldingUpWriters(t *testing.T) {
	calm(t, 2, spoke.Config{IdleDeltas: 3}, func(t *testing.T, w *world, sites []fabric.FS) {
		countRoot(t, sites[1])
		createAll(t, sites[0], "new", 30)
		if n := w.nodes[1].link.count("ack"); n > 5 { // three kept, one declined, the recall
			t.Errorf("the idle site was asked %d times", n)
		}
		if n := countRoot(t, sites[1]); n != 30 {
			t.Errorf("%d entries", n)
		}
	})
}
