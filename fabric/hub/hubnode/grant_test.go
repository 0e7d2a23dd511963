package hubnode

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func (n *testNode) grant(t *testing.T, g system.Grant) {
	t.Helper()
	g.Namespace = "main"
	must(t, n.SetGrant(t.Context(), admin.Grant{Spoke: "west", Grant: g}))
}

func (n *testNode) main(t *testing.T) *serving.Namespace {
	t.Helper()
	s, err := n.hub.namespaces.Get("main")
	must(t, err)
	return s
}

func TestGrantChangesUnderARunningSpoke(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	h.grant(t, system.Grant{ReadOnly: true})
	s.start(t)
	made := 0
	mkdir := func(want fabric.Code) {
		eventually(t, "mkdir answers "+want.String(), func() bool {
			made++
			_, _, err := s.root(t).Make(t.Context(), fabric.RootIno, fmt.Sprint(made), fabric.NodeSpec{Type: fabric.TypeDir})
			return fabric.CodeOf(err) == want
		})
	}
	mkdir(fabric.ReadOnly)
	h.grant(t, system.Grant{})
	mkdir(fabric.OK)

	must(t, h.SetKey(t.Context(), system.Key{Access: "key", Secret: "a secret"}))
	h.grant(t, system.Grant{UIDs: namespace.IDs{{First: 5, Last: 5}}, Protocols: []string{"nfs"}})
	h.tokenOf(t, "west", 1, system.Grant{Namespace: "main"}) // lifts nothing
	mkdir(fabric.Denied)
	eventually(t, "the portal is for NFS alone", func() bool {
		p, err := s.spoke.Site.Portal("main")
		return err == nil && slices.Equal(p.Policy().Protocols, []string{"nfs"})
	})
	if _, ok := s.spoke.Key("key"); ok {
		t.Error("the spoke has a key for S3")
	}

	must(t, h.SetGrant(t.Context(), admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "main"}, Withdraw: true}))
	eventually(t, "session and portal end", func() bool {
		return len(h.hub.system.RemoteSessions(h.main(t).State))+len(s.spoke.Site.Names()) == 0
	})
	h.grant(t, system.Grant{})
	mkdir(fabric.OK)
}

func TestWriterHasALeaseToPublish(t *testing.T) {
	h := hubWithMain(t, t.TempDir())
	h.stop()
	h.cfg.Hub.Lease.Duration = time.Hour // the hub's own enforcer must not act first
	h.start(t)
	h.west(t).start(t)
	h.grant(t, system.Grant{ReadOnly: true})
	w := grantEnforcer{env: h.hub.env, system: h.hub.system, residency: h.hub.residency, n: h.main(t)}
	now := time.Now()
	for i, after := range []time.Duration{0, time.Hour - 1, time.Hour} {
		if n := len(w.sessionsToEnd(now.Add(after))); n != i/2 {
			t.Errorf("after %v, %d sessions end", after, n)
		}
	}
}

func TestASpokeIsRemovedOnceItsSessionsHaveEnded(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	west := h.west(t)
	west.start(t)
	if err := h.RemoveSpoke(ctx, "west"); !errors.Is(err, fabric.Precondition) {
		t.Errorf("before the revocation: %v", err)
	}
	must(t, h.Revoke(ctx, "west"))
	if err := h.RemoveSpoke(ctx, "west"); !errors.Is(err, fabric.Precondition) {
		t.Errorf("within its lease: %v", err)
	}
	eventually(t, "the spoke is removed", func() bool { return h.RemoveSpoke(ctx, "west") == nil })
	if all, err := h.Spokes(ctx); err != nil || len(all) > 0 || west.refresh(ctx) == nil {
		t.Errorf("the spoke is still there: %+v, %v", all, err)
	}
}
