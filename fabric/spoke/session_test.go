package spoke_test

import (
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// A6: a node that loses its session while its disk is full has a new one once there is room.
func TestRebornAfterAFullDisk(t *testing.T) {
	twoSites(t, fabric.Policy{FailAfter: 5 * expiry}, func(_ *testing.T, _ *local.Hub, a, b *farSite) {
		a.sync(a.add("f", "a"))
		a.Sever()
		b.sync(b.add("f", "b")) // waits until a is expired
		a.FailTickets(storage.ErrNoSpace)
		returns["healed"](a)
		a.FailTickets(nil)
		a.sees("f", "ab")
	})
}
