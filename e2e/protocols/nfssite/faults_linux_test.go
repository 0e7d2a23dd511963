package nfssite

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

var (
	seed   = flag.Uint64("seed", 1, "chooses the order of the events, and the clients that they hit")
	rounds = flag.Int("rounds", 1, "how often each event happens")
	lease  = flag.Duration("lease", shortLease, "of the hub")
	wan    = flag.String("wan", "", "the link to the hub, such as 60ms,1gbit")
)

// event is something that happens to a node, whereupon the balancer avoids it until it is back.
type event struct {
	name        string
	begin, back func(*site, *harness.Node)
}

func nothing(*site, *harness.Node) {}

func start(s *site, n *harness.Node) { must(s.t, n.Start(s.t.Context())) }

func kill(_ *site, n *harness.Node) { n.Kill() }

func signal(sig syscall.Signal) func(*site, *harness.Node) {
	return func(s *site, n *harness.Node) { must(s.t, n.Signal(sig)) }
}

func drainAndStop(s *site, n *harness.Node) {
	s.run(n, "spoke drain")
	must(s.t, n.Stop())
}

var events = []event{
	{"move", nothing, nothing},
	{"drain", drainAndStop, start},
	{"kill", kill, start},
	{"freeze", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
	{"cut off", (*site).cutOff, func(s *site, _ *harness.Node) { must(s.t, s.lan.Heal()) }},
}

// TestJobSurvivesItsNodes has one machine mount a balancer as three clients. It logs the longest step after each event.
func TestJobSurvivesItsNodes(t *testing.T) {
	t.Parallel()
	s := openSite(t, *lease, 3, harness.Spec{Config: withPeers + withNFS, Wan: *wan})
	b := s.startBalancer()
	j := s.startJob(b.at.Addr, map[string]string{"4.2": "vers=4.2", "4.1": "vers=4.1,nconnect=4", "3": version3 + ",nconnect=3"},
		"reader:4.2 writer:4.2 holder:4.2 counter:4.2 saver:4.2 reader:4.1 holder:4.1 counter:4.1 git:4.1 reader:3 writer:3 saver:3")
	r := rand.New(rand.NewPCG(*seed, 0))
	for range *rounds {
		for _, i := range r.Perm(len(events)) {
			e, version := events[i], []string{"4.2", "4.1"}[r.IntN(2)]
			n := s.nodeOf(version)
			clear(j.longest)
			t.Logf("%s: the node of the client %s", e.name, version)
			e.begin(s, n)
			b.use(s.without(n)...)
			j.awaitProgress()
			j.logLongest(e.name)
			e.back(s, n)
			s.awaitHealth()
			b.use(s.nodes...)
		}
	}
	j.finish()
}

// nodeOf returns the node that serves the client of a version, once its former nodes have forgotten it.
func (s *site) nodeOf(version string) *harness.Node {
	var serving []*harness.Node
	harness.Eventually(s.t, "one node serves the client", func() error {
		serving = slices.DeleteFunc(slices.Clone(s.nodes), func(n *harness.Node) bool {
			clients, err := n.Admin.NFSClients(s.t.Context())
			must(s.t, err)
			return !slices.ContainsFunc(clients, func(c admin.NFSClient) bool { return c.Version == version })
		})
		if len(serving) != 1 {
			return fmt.Errorf("%d do", len(serving))
		}
		return nil
	})
	return serving[0]
}
