package sim

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// An NFS client takes each part of a listing in a call of its own.
func TestListingInManyCallsIsCached(t *testing.T) {
	calm(t, 2, spoke.Config{Page: 16}, func(t *testing.T, w *world, sites []fabric.FS) {
		createAll(t, sites[0], "old", 100)
		list := func(midway func()) (names int) {
			var pos fabric.Pos
			for last := -1; names > last; {
				last = names
				for e, err := range sites[1].ReadDir(t.Context(), fabric.RootIno, pos) {
					if err != nil {
						t.Fatal(err)
					}
					if names, pos.After = names+1, e.Cookie; names%10 == 0 {
						break
					}
				}
				if names == 50 && midway != nil {
					midway()
				}
			}
			return names
		}
		list(func() {
			if _, err := sites[0].Remove(t.Context(), fabric.RootIno, firstName(t, sites[0]), fabric.RemoveFile, fabric.Cond{}); err != nil {
				t.Fatal(err)
			}
		})
		calls := w.nodes[1].link.count("list")
		if names := list(nil); names != 99 || w.nodes[1].link.count("list") != calls {
			t.Errorf("the second listing has %d names and took %d calls, want 99 and none", names, w.nodes[1].link.count("list")-calls)
		}
	})
}

func firstName(t *testing.T, fs fabric.FS) string {
	for e, err := range fs.ReadDir(t.Context(), fabric.RootIno, fabric.Pos{}) {
		if err == nil {
			return e.Name
		}
	}
	panic(fmt.Sprint("no entry in ", t.Name()))
}
