package spoke_test

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestNamesThatTheHubParksKeepTheirPath(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, back func()) {
		a.mkdir("top")
		a.mkdir("top/d")
		a.sync(a.add("top/d/first", "a"))
		a.Sever()
		inos := []fabric.Ino{a.add("top/d/file", "a"), a.make("top/d/tree", fabric.TypeDir), a.add("top/d/tmp", "a"), a.add("top/d/alone", "a")}
		a.link("top/d/tmp", "top/d/link")
		for _, name := range []string{"file", "tree", "link"} {
			b.sync(b.add("top/d/"+name, "b"))
		}
		back()
		b.sees(parkname.First, "{a a a a {}}")
		var paths []string
		for _, ino := range inos {
			path := make([]byte, 100)
			n, _ := b.fs().Xattr(t.Context(), ino, parkname.PathXattr, path)
			paths = append(paths, string(path[:n]))
		}
		if !slices.Equal(paths, []string{"/top/d/file", "/top/d/tree", "/top/d/link", "/top/d/alone"}) {
			t.Errorf("the paths are %q", paths)
		}
	})
}

func TestANameInARemovedDirectoryHasItsPathFromASnapshot(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.mkdir("top")
		a.mkdir("top/d")
		a.sync(a.add("top/d/first", "a"))
		a.must(h.Engine().TakeSnapshot(t.Context(), &namespace.TakeSnapshot{Name: "hourly", Root: fabric.RootIno}, false))
		a.Sever()
		a.add("top/d/late", "a")
		b.must(b.remove("top/d/first"))
		_, err := b.fs().Remove(t.Context(), b.ino("top"), "d", fabric.RemoveDir, fabric.Cond{})
		b.must(err)
		back()
		b.sees(parkname.First, "{a}")
		if all := namespace.ListParked(h.State(), 10); len(all) != 1 || all[0].Original != "/top/d/late" {
			t.Errorf("parked: %+v", all)
		}
	})
}
