package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
)

// The hub ends the session of a spoke whose grant is withdrawn, although the spoke never asks what it may serve.
// Another site then changes a file that the spoke had cached, and the spoke does not serve the old state.
func TestAWithdrawnGrantEndsTheSession(t *testing.T) {
	calm(t, 2, spoke.Config{}, func(t *testing.T, w *world, sites []fabric.FS) {
		a, _, err := sites[0].Make(w.ctx, fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
		if err != nil {
			t.Fatal(err)
		}
		withdraw := admin.Grant{Spoke: w.nodes[0].name, Grant: system.Grant{Namespace: w.hubs.info.Name}, Withdraw: true}
		if err := w.hubs.admin().SetGrant(w.ctx, withdraw); err != nil {
			t.Fatal(err)
		}
		pause(w.ctx, 2*rights.DefaultLease)
		v, done := w.hubs.nodes[0].state.View()
		sessions := slices.Collect(namespace.Sessions(v))
		if done(); len(sessions) != 1 || sessions[0].Node != w.nodes[1].peer().SessionName() {
			t.Errorf("sessions after two leases: %+v", sessions)
		}
		if _, err := sites[1].SetAttr(w.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		if got, err := sites[0].Stat(ctx, a.Ino); err == nil {
			t.Errorf("the spoke still serves %+v", got)
		}
	})
}
