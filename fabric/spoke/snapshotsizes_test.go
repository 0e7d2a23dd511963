package spoke_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

func TestOnlySmallFilesThatFitTheCacheNeedNoOpens(t *testing.T) {
	for name, c := range map[string]struct {
		mib              []int64
		catalogue, needs bool
	}{
		"small":        {[]int64{1, 15, 0}, true, false},
		"no catalogue": {[]int64{1}, false, true},
		"one large":    {[]int64{1, 16, 1}, true, true},
		"too many":     {[]int64{15, 15, 15}, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := local.NewHub(t)
			node := h.Shaped("node", spoke.Config{}, local.ParseShape(t, "1ms,1gbit"), 64<<20)
			live := site{node.Portal("main").As(fabric.Root()), t}
			dir := live.mkdir(live.Root(), "set", 0o755)
			for i, mib := range c.mib {
				path := fmt.Sprint("set/", i)
				live.put(path, "x")
				resize := fabric.SetAttr{Set: fabric.SetSize, Size: mib << 20}
				if _, err := live.SetAttr(t.Context(), live.must(path).Ino, resize); err != nil {
					t.Fatal(err)
				}
			}
			policy := snapshotPolicy(t, h, "v1", dir)
			if c.catalogue {
				writeCatalogue(t, h, policy)
			}
			set := showSet(t, node, policy)
			set.must("0")
			if got := set.FS.(interface{ NeedsOpens(context.Context) bool }).NeedsOpens(t.Context()); got != c.needs {
				t.Errorf("%s: needs opens is %v", name, got)
			}
		})
	}
}
