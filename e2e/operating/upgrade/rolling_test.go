package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/internal/testenv"
)

// TestUpgradeRollbackAndRaise follows the manual from the last release.
func TestUpgradeRollbackAndRaise(t *testing.T) {
	testenv.Long(t)
	all := releases(t)
	from := all[len(all)-1]
	old, current := program(t, from.name), currentProgram(t)
	f := startFleet(t, old)

	t.Log("upgrade, the hub first")
	f.replaceHub(current)
	f.replaceSpokes(current)
	f.check(from.newest)
	f.awaitStatus(current, f.east.Node, fmt.Sprintf("the hub raises it to %d at", feature.Newest))
	if out, err := run(t, current, "hub", "raise", "--hold", "--socket", f.Hub.Socket()); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	t.Log("roll back, the hub first")
	f.replaceHub(old)
	f.replaceSpokes(old)
	f.check(from.newest)

	t.Log("upgrade, one spoke first and the other last")
	f.replaceSpoke(f.east, current)
	for i, n := range f.Hubs() {
		f.replaceHubNode(n, current)
		if i == 1 {
			f.fsck(current) // beside an old node
		}
	}
	if err := f.Hub.Admin.Raise(bounded(t)); !errors.Is(err, fabric.Unsupported) {
		t.Fatalf("a raise while west is old: %v", err)
	}
	f.replaceSpoke(f.west, current)

	f.awaitStatus(current, f.west.Node, "is held back")

	t.Log("raise")
	harness.Eventually(t, "the raise succeeds", func() error { return f.Hub.Admin.Raise(bounded(t)) })
	f.awaitVersion(feature.Newest)
	f.awaitClients()
	t.Log("try to roll back too late")
	f.replaceSpoke(f.east, current, old)
	f.replaceHubNode(f.Hubs()[1], current, old)
	f.check(feature.Newest)
	f.fsck(current)
}

// fleet is a hub of three nodes and two spokes, whose clients keep writing.
type fleet struct {
	*harness.World
	t          *testing.T
	east, west *site
	jobs       map[*site]*client
	clients    []*client
}

func startFleet(t *testing.T, program string) *fleet {
	f := &fleet{World: openHub(t, program, true), t: t, jobs: map[*site]*client{}}
	f.joinHubNodes()
	f.east, f.west = joinSite(t, f.World, "east"), joinSite(t, f.World, "west")
	for _, s := range []*site{f.east, f.west} {
		f.jobs[s] = startJob(t, s)
		f.clients = append(f.clients, f.jobs[s], startUploads(t, f.World, s))
	}
	f.awaitClients()
	return f
}

func (f *fleet) joinHubNodes() {
	for _, name := range []string{"hub-2", "hub-3"} {
		_, err := f.JoinHub(bounded(f.t), name)
		must(f.t, err)
	}
	f.awaitHub(f.Hub)
}

// awaitStatus waits until a node's status has some words.
func (f *fleet) awaitStatus(program string, at *harness.Node, words string) {
	f.t.Helper()
	harness.Eventually(f.t, "the status says: "+words, func() error {
		if out, _ := run(f.t, program, "status", "--socket", at.Socket()); !strings.Contains(string(out), words) {
			return errors.New(string(out))
		}
		return nil
	})
}

func (f *fleet) awaitClients() {
	f.t.Helper()
	for _, c := range f.clients {
		c.awaitRounds(f.t)
	}
}

// awaitHub waits as the manual says: until the restarted node shows all nodes as up, and no problem.
func (f *fleet) awaitHub(restarted *harness.Node) {
	f.t.Helper()
	harness.Eventually(f.t, "the hub is whole", func() error {
		s, err := restarted.Admin.Status(bounded(f.t))
		if err != nil {
			return err
		}
		notUp := slices.ContainsFunc(s.Members, func(m admin.Member) bool { return m.State != admin.MemberUp })
		if len(s.Members) < len(f.Hubs()) || notUp || len(s.Problems) > 0 {
			return fmt.Errorf("%+v, %q", s.Members, s.Problems)
		}
		return nil
	})
}

func (f *fleet) awaitVersion(version uint32) {
	f.t.Helper()
	awaitVersion(f.t, version, append(f.Hubs(), f.east.Node, f.west.Node)...)
}

func awaitVersion(t *testing.T, version uint32, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		harness.Eventually(t, fmt.Sprint("each node is at cluster version ", version), func() error {
			s, err := n.Admin.Status(bounded(t))
			if err == nil && s.Level != version {
				err = fmt.Errorf("%s is at %d", s.Node, s.Level)
			}
			return err
		})
	}
}

func (f *fleet) replaceHub(program string) {
	f.t.Helper()
	for _, n := range f.Hubs() {
		f.replaceHubNode(n, program)
	}
}

// replaceHubNode restarts a node with a program. Before that, each of tooOld is started, and must give up.
func (f *fleet) replaceHubNode(n *harness.Node, program string, tooOld ...string) {
	f.t.Helper()
	must(f.t, n.Stop())
	for _, old := range tooOld {
		expectRefusal(f.t, n, old, "upgrade the node", "LOCK", "start a newer release")
	}
	restart(f.t, n, program)
	f.awaitHub(n)
	f.awaitClients()
}

func (f *fleet) replaceSpokes(program string) {
	f.t.Helper()
	f.replaceSpoke(f.east, program)
	f.replaceSpoke(f.west, program)
}

// replaceSpoke is replaceHubNode for a spoke, whose job pauses meanwhile. West stops cleanly. East is killed with a large
// file in its journal, which the next program must replay.
func (f *fleet) replaceSpoke(s *site, program string, tooOld ...string) {
	f.t.Helper()
	job := f.jobs[s]
	job.mu.Lock()
	if s == f.east {
		job.killWhileWriting(f.t, fmt.Sprint("large-", job.rounds.Load()))
	}
	must(f.t, s.Stop())
	for _, old := range tooOld {
		expectRefusal(f.t, s.Node, old, "upgrade the node", "LOCK", "start a newer release")
	}
	restart(f.t, s.Node, program)
	job.mu.Unlock()
	f.awaitClients()
}

// check pauses the clients, and looks for all that they have written at both sites.
func (f *fleet) check(version uint32) {
	f.t.Helper()
	f.awaitVersion(version)
	for _, c := range f.clients {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	for _, c := range f.clients {
		c.checkLocked(f.t, f.east)
		c.checkLocked(f.t, f.west)
	}
	parked, err := os.ReadDir(filepath.Join(f.west.mount, ".spokefs-parked"))
	if len(parked) > 0 || err != nil && !errors.Is(err, os.ErrNotExist) {
		f.t.Fatalf("parked: %v, %v", parked, err)
	}
}

// fsck checks the replica of each hub node.
func (f *fleet) fsck(program string) {
	f.t.Helper()
	for _, n := range f.Hubs() {
		out, err := run(f.t, program, "fsck", "--socket", n.Socket())
		if err != nil {
			f.t.Fatalf("fsck at %s: %v: %s", n.Data(), err, out)
		}
	}
}
