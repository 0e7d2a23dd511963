package nfssite

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const (
	withNFS = "[spoke.metrics]\nlisten = \":9470\"\n[spoke.nfs]\nlisten = \":2049\"\nrpcbind = \"off\"\n" +
		// The addresses of the switch, where the balancer and the clients in user space run.
		"unprivileged_clients = [\"10.81.0.1/32\", \"10.81.0.101/32\", \"10.81.0.102/32\"]\n"
	withPeers = "[spoke.peer]\nlisten = \"0.0.0.0:7072\"\n"
	// shortLease is the least that a hub allows.
	shortLease = 5 * time.Second
)

// site is the spoke west, on a network with its hub.
type site struct {
	t      *testing.T
	lan    *harness.Net
	world  *harness.World
	nodes  []*harness.Node
	spec   harness.Spec // of each node
	joined int
}

func openSite(t *testing.T, lease time.Duration, nodes int, spec harness.Spec) *site {
	s := &site{t: t, lan: harness.OpenNet(t)}
	s.world = harness.Open(t, harness.Spec{Net: s.lan, Lease: lease})
	s.run(s.world.Hub, "portal create main --namespace main --no-root-squash --clients 10.81.0.0/24")
	s.spec = spec
	s.spec.Net = s.lan
	for range nodes {
		s.addNode()
	}
	s.awaitHealth()
	return s
}

func (s *site) addNode() {
	n, err := s.world.JoinSpoke(s.t.Context(), "west", fmt.Sprint("west-", s.joined), s.spec)
	must(s.t, err)
	s.joined++
	s.nodes = append(s.nodes, n)
}

// run runs a command at a node, and returns what it has printed.
func (s *site) run(at *harness.Node, command string) string {
	s.t.Helper()
	out, err := s.world.Spokefs(append(strings.Fields(command), "--socket", at.Socket())...)
	if err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}

// awaitHealth waits until each node has a lease and, if it has peers, knows all the others.
func (s *site) awaitHealth() {
	for _, n := range s.nodes {
		harness.Eventually(s.t, "the site is whole", func() error {
			st, err := n.Admin.Status(s.t.Context())
			if err == nil && (st.Namespaces[0].State != "live" || st.SiteCache != nil && st.SiteCache.Nodes < len(s.nodes)) {
				err = fmt.Errorf("%s is %s, with %+v", st.Node, st.Namespaces[0].State, st.SiteCache)
			}
			return err
		})
	}
}

func (s *site) without(n *harness.Node) []*harness.Node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(other *harness.Node) bool { return other == n })
}

func (s *site) cutOff(n *harness.Node) {
	must(s.t, s.lan.Cut(n, s.world.Hub))
	must(s.t, s.lan.Cut(s.world.Hub, n))
}

// contentAtHub reads a file at the hub's own spoke.
func (s *site) contentAtHub(path string) string { return s.run(s.world.Hub, "cat main:/"+path) }

func nfsAddr(n *harness.Node) string { return n.Host().Addr + ":2049" }
