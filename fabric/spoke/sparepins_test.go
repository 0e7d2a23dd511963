package spoke_test

import (
	"crypto/rand"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestAFileThatIsRemovedDuringItsUploadLeavesNoPins(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		data := make([]byte, 300<<10)
		rand.Read(data)
		stored, removed := make(chan struct{}), make(chan struct{})
		holdFirstPack := sync.OnceFunc(func() {
			close(stored)
			<-removed
		})
		h.Bucket.Stored = func(int) { holdFirstPack() }
		a.add("tmp", string(data))
		<-stored
		a.must(a.remove("tmp"))
		close(removed)
		time.Sleep(time.Second)
		if len(maps.Collect(namespace.Pins(h.State()))) == 0 {
			t.Fatal("the upload has left no pin")
		}
		time.Sleep(7 * time.Second)
		if left := maps.Collect(namespace.Pins(h.State())); len(left) > 0 {
			t.Errorf("still pinned: %v", left)
		}
		a.sync(a.add("again", string(data)))
		b.sees("again", a.show("again"))
	})
}
