package spoke_test

import (
	"errors"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// The link breaks before the hub has a command, or before the spoke has the answer, and the session is lost.
func TestUnknownOutcomeCanBeAsked(t *testing.T) {
	for cut, want := range map[time.Duration]namespace.OpStatus{rtt / 4: namespace.Never, 3 * rtt / 4: namespace.CarriedOut} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
			go func() {
				time.Sleep(cut)
				b.Sever()
				for _, s := range h.Status().Sessions {
					h.Engine().Retire(s.ID, s.Epoch)
				}
				time.Sleep(expiry)
				b.Heal()
			}()
			_, _, err := b.fs().Make(t.Context(), fabric.RootIno, "d", fabric.NodeSpec{Type: fabric.TypeDir})
			if want == namespace.Never { // the spoke has asked, and made the change again
				b.must(err)
				_, err = a.find("d")
				a.must(err)
				return
			}
			var id fabric.OpID
			if !errors.As(err, &id) {
				t.Fatalf("no id in %v", err)
			}
			_, from, err := namespace.ParseOpID(id)
			b.must(err)
			_, err = b.find("d")
			if got := namespace.OutcomeOf(h.State(), from); got.Fate != want || err != nil {
				t.Errorf("%s: %v, want %v; the name: %v", id, got, want, err)
			}
		})
	}
}

// A command that was carried out and then denied keeps its seq: the next one must not get its result.
func TestDeniedIsNoVerdict(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, _, b *farSite) {
		time.AfterFunc(3*rtt/4, func() { b.Deny(true) })
		time.AfterFunc(time.Second, func() { b.Deny(false) })
		_, _, err := b.fs().Make(t.Context(), fabric.RootIno, "d", fabric.NodeSpec{Type: fabric.TypeDir})
		b.must(err)
	})
}
