package spoke_test

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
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
