package spoke_test

import (
	"context"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// A caller that gives up after its change was sent must not be told that nothing happened.
func TestAChangeInFlightIsUnknown(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		b.sync(b.add("old", "text"))
		ctx, cancel := context.WithTimeout(t.Context(), rtt/4)
		defer cancel()
		_, _, err := b.fs().Rename(ctx, fabric.RootIno, "old", fabric.RootIno, "new", fabric.RenameReplace)
		time.Sleep(time.Second)
		if got := a.show("new"); fabric.CodeOf(err) != fabric.Unknown || got != "text" {
			t.Errorf("the rename returned %v, and the new name has %s", err, got)
		}
	})
}

func TestExtendNeverShrinks(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		f, err := a.fs().Open(t.Context(), a.add("f", "a"), fabric.OpenWrite)
		a.must(err)
		defer f.Close(t.Context())
		b.sync(b.add("f", "bcd"))
		for _, c := range []struct {
			size int64
			want string
		}{{2, "abcd"}, {6, "abcd\x00\x00"}} {
			_, err = f.(fabric.Extender).Extend(t.Context(), c.size)
			if got := b.show("f"); err != nil || got != c.want {
				t.Errorf("extended to %d: %q, %v", c.size, got, err)
			}
		}
	})
}
