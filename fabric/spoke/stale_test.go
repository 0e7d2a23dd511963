package spoke_test

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

func TestStaleOK(t *testing.T) {
	policy := fabric.Policy{StaleOK: 3 * expiry, FailAfter: time.Second}
	twoSites(t, policy, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		marked := func(want bool) {
			t.Helper()
			if n, err := a.fs().Xattr(t.Context(), fabric.RootIno, fabric.StaleXattr, nil); (n > 0) != want {
				t.Errorf("%s has %d bytes, %v", fabric.StaleXattr, n, err)
			}
		}
		b.mkdir("d")
		ino := b.add("d/file", "old")
		b.add("unread", "text")
		b.must(b.FlushAll(t.Context()))
		a.sees("d", "{file:old}")
		marked(false)

		a.Sever()
		b.sync(b.add("d/file", "new"))
		a.sees("d", "{file:old}")
		a.sees("d/none", "<not exist>")
		a.sees("unread", "<unavailable>")
		marked(true)
		if at, err := a.find("d/file"); err != nil || at.Fresh != 0 {
			t.Errorf("kernels may keep what is stale for %v, %v", at.Fresh, err)
		}
		if _, err := a.fs().Open(t.Context(), ino, fabric.OpenWrite); fabric.CodeOf(err) != fabric.Unavailable {
			t.Errorf("opened to write: %v", err)
		}

		a.policy.StaleOK = 0 // another portal of the same spoke
		a.sees("d/file", "<unavailable>")
		a.policy = policy
		time.Sleep(policy.StaleOK)
		a.sees("d/file", "<unavailable>")

		returns["healed"](a)
		a.sees("d", "{file:oldnew}")
		marked(false)
	})
}
