package hubnode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// hubWithMain starts a hub node with the namespace and portal "main".
func hubWithMain(t *testing.T, dir string) *testNode {
	t.Helper()
	h := startNode(t, dir, 1, "")
	must(t, h.CreateNamespace(t.Context(), "main"))
	must(t, h.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	return h
}

func (n *testNode) tokenOf(t *testing.T, spoke string, uses int, grants ...system.Grant) string {
	t.Helper()
	token, err := n.Token(t.Context(), admin.Join{Spoke: spoke, Grants: grants, TTL: time.Hour, Uses: uses})
	must(t, err)
	return token
}

// west gives a node of the spoke "west" that has joined, and does not run yet.
func (n *testNode) west(t *testing.T) *testNode {
	t.Helper()
	cfg, err := config.Parse("test", fmt.Appendf(nil, "[spoke]\ndata = %q\n", t.TempDir()))
	must(t, err)
	must(t, spokenode.Join(t.Context(), cfg.Spoke.Data, n.tokenOf(t, "west", 1, system.Grant{Namespace: "main"}), thisMachine))
	s := &testNode{cfg: cfg}
	t.Cleanup(s.stop)
	return s
}

// refused starts a node that must not start, for a reason with these words.
func (n *testNode) refused(t *testing.T, words string) {
	t.Helper()
	if err := n.open(t.Context()); err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("start: %v, want %q", err, words)
	}
}

// stored is the identity in a spoke's data directory.
func (n *testNode) stored(t *testing.T) (*identity.Identity, disk.Dir) {
	t.Helper()
	dir, err := disk.OS(n.cfg.Spoke.Data)
	must(t, err)
	id, err := identity.Load(dir)
	must(t, err)
	return id, dir
}

// age stops a spoke, and leaves it a certificate that h made so long ago.
func (n *testNode) age(t *testing.T, h *testNode, age time.Duration) {
	t.Helper()
	n.stop()
	ca := *h.hub.ca
	ca.Now = func() time.Time { return time.Now().Add(-age) }
	id, dir := n.stored(t)
	old, err := id.Renew(func(r identity.Renewal) ([]byte, error) { return ca.Sign(r.CSR, "west", id.Peer().Node) })
	must(t, err)
	must(t, old.Save(dir))
}

func TestSpokeComesBack(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	first, _ := s.stored(t)
	works := func(name string) {
		s.start(t)
		eventually(t, "a new certificate is stored", func() bool { id, _ := s.stored(t); return !id.Due(time.Now()) })
		write(t, s.root(t), fabric.RootIno, name, []byte("x"))
		if st := s.status(); st.Node != first.Peer().SessionName() || time.Until(st.Expires) < 20*time.Hour {
			t.Errorf("%s: node %s until %v", name, st.Node, st.Expires)
		}
	}
	s.age(t, h, 13*time.Hour)
	works("past half")
	s.age(t, h, 72*time.Hour)
	works("after a weekend")

	s.age(t, h, 2*defaultAbsence)
	s.refused(t, "spoke join")
	if spokenode.Join(t.Context(), s.cfg.Spoke.Data, h.tokenOf(t, "east", 1, system.Grant{Namespace: "main"}), thisMachine) == nil {
		t.Fatal("the folder joined another spoke")
	}
	must(t, spokenode.Join(t.Context(), s.cfg.Spoke.Data, h.tokenOf(t, "west", 1), thisMachine))
	works("with a new token")

	s.age(t, h, 72*time.Hour)
	must(t, h.Revoke(t.Context(), "west"))
	s.refused(t, "revoked")
}

func TestTokenForTwo(t *testing.T) {
	t.Parallel()
	token := hubWithMain(t, t.TempDir()).tokenOf(t, "west", 2, system.Grant{Namespace: "main"})
	for i, want := range []fabric.Code{fabric.OK, fabric.OK, fabric.Denied} {
		if err := spokenode.Join(t.Context(), t.TempDir(), token, thisMachine); fabric.CodeOf(err) != want {
			t.Errorf("use %d: %v", i+1, err)
		}
	}
}

func TestHomeRenews(t *testing.T) {
	t.Parallel()
	o := newSite(t).hub.colocated
	must(t, o.certify(time.Now()))
	first := o.id.Load()
	for _, hours := range []time.Duration{1, 13} {
		must(t, o.certify(time.Now().Add(hours*time.Hour)))
		if renewed := o.id.Load() != first; renewed != (hours > 12) {
			t.Errorf("after %d hours: renewed %v", hours, renewed)
		}
	}
}

func TestACallThatOutlastsItsHubIsRefused(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	h.tokenOf(t, "west", 1, system.Grant{Namespace: "main"})
	records := h.hub.system
	if !records.Admitted("west") {
		t.Fatal("the spoke is not admitted")
	}
	if h.stop(); records.Admitted("west") {
		t.Error("the closed state was read")
	}
}
