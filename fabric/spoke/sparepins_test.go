package spoke_test

import (
	"crypto/rand"
	"maps"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestAFileThatIsRemovedDuringItsUploadLeavesNoPins(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		data := make([]byte, 300<<10)
		pinned := false
		for wait := time.Duration(0); !pinned; wait += rtt / 4 { // until a removal comes between an upload and its publish
			if wait > time.Minute {
				t.Fatal("no removal has left a pin")
			}
			rand.Read(data)
			a.add("tmp", string(data))
			time.Sleep(wait)
			a.must(a.remove("tmp"))
			time.Sleep(time.Second)
			pinned = len(maps.Collect(namespace.Pins(h.State()))) > 0
		}
		time.Sleep(5 * time.Second)
		if left := maps.Collect(namespace.Pins(h.State())); len(left) > 0 {
			t.Errorf("still pinned: %v", left)
		}
		a.sync(a.add("again", string(data)))
		b.sees("again", a.show("again"))
	})
}
