package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/feature"
)

// The cluster versions of earlier releases, for which this one stands in.
var (
	lastRelease  = fabric.Versions{Min: feature.First, Max: feature.Floor}
	olderRelease = fabric.Versions{Min: feature.First, Max: feature.Floor - 1}
)

// restartAs starts a node as a release with these versions.
func (n *testNode) restartAs(t *testing.T, release fabric.Versions) {
	t.Helper()
	n.stop()
	if n.cfg.Hub != nil {
		n.cfg.Hub.Speaks = release
	} else {
		n.cfg.Spoke.Speaks = release
	}
	n.start(t)
}

// hubOfRelease starts a hub of some nodes as an earlier release, with the file "old" in its namespace.
func hubOfRelease(t *testing.T, release fabric.Versions, nodes int) []*testNode {
	t.Helper()
	first, _ := twoRegions(t, "")
	first.cfg.Hub.Standby, first.cfg.Hub.Speaks = config.Standby{}, release
	if nodes > 1 {
		first.cfg.Hub.Cluster = freePort(t)
	}
	first.startWithMain(t)
	write(t, first.root(t), fabric.RootIno, "old", []byte("x"))
	all := []*testNode{first.testNode}
	if nodes > 1 {
		all = append(all, first.addNodes(t, "hub-2", "hub-3")...)
		voteThree(t, all)
	}
	return all
}

func awaitVersion(t *testing.T, version uint32, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		eventually(t, fmt.Sprint("the status shows version ", version), func() bool { return n.status().Level == version })
	}
}

func markOf(dir string) string {
	target, _ := os.Readlink(filepath.Join(dir, "LOCK"))
	return strings.TrimPrefix(target, "LOCK.needs-cluster-version-")
}

func TestANewHubStartsAtTheNewestVersion(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"", "initial_cluster_version = 7", fmt.Sprintf("cluster = %q", freePort(t))} {
		cfg, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nlisten = %q\n%s", t.TempDir(), freePort(t), settings))
		must(t, err)
		n := &testNode{cfg: cfg}
		t.Cleanup(n.stop)
		n.start(t)
		must(t, n.CreateNamespace(t.Context(), "main"))
		if s := n.status(); s.Level != feature.Newest || s.Raise != nil || markOf(cfg.Hub.Data) != fmt.Sprint(feature.Newest) {
			t.Errorf("%q: version %d, mark %q, %+v", settings, s.Level, markOf(cfg.Hub.Data), s.Raise)
		}
	}
}

func TestAnOldHubRaisesItselfBeforeItServes(t *testing.T) {
	t.Parallel()
	h := hubOfRelease(t, olderRelease, 1)[0]
	h.restartAs(t, lastRelease) // which does not raise it
	s := h.west(t)
	s.restartAs(t, olderRelease)
	h.restartAs(t, fabric.Spoken())
	if got := h.status().Level; got != feature.Floor || markOf(h.cfg.Hub.Data) != fmt.Sprint(feature.Floor) {
		t.Fatalf("the hub serves at version %d, with the mark %q", got, markOf(h.cfg.Hub.Data))
	}
	expect(t, h.root(t), "old", "x")
	eventually(t, "the old spoke loses its session", func() bool { return len(h.hub.system.RemoteSessions(h.hub.main().State)) == 0 })
	s.restartAs(t, fabric.Spoken())
	expect(t, s.root(t), "old", "x")
}

func TestThreeOldNodesRaiseTheirHub(t *testing.T) {
	hubs := hubOfRelease(t, olderRelease, 3)
	for _, n := range hubs {
		n.stop()
	}
	for _, n := range hubs {
		n.restartAs(t, fabric.Spoken())
	}
	awaitVersion(t, feature.Floor, hubs...)
	expect(t, hubs[2].root(t), "old", "x")
}

func TestAnOldHubWaitsForItsMissingNode(t *testing.T) {
	hubs := hubOfRelease(t, olderRelease, 3)
	for _, n := range hubs {
		n.stop()
	}
	for _, n := range hubs[:2] {
		n.restartAs(t, fabric.Spoken())
	}
	h := hubs[0]
	eventually(t, "the status names the node", func() bool {
		s := h.status()
		return health.AwaitsOldNode(&s) && strings.Contains(s.Raise.Obstacle, "hub-3")
	})
	if err := h.CreateNamespace(t.Context(), "new"); !errors.Is(err, fabric.Unsupported) || h.hub.main() != nil {
		t.Fatalf("the hub works below its floor: %v", err)
	}
	must(t, h.RemoveMember(t.Context(), "hub-3"))
	awaitVersion(t, feature.Floor, hubs[:2]...)
	expect(t, h.root(t), "old", "x")
}

func TestAPromotedStandbyOfAnOldHubRaisesItself(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.cfg.Hub.Speaks = olderRelease
	east.startWithMain(t)
	write(t, east.root(t), fabric.RootIno, "old", []byte("x"))
	awaitShipped(t, 2, east.testNode)
	east.stop()
	west.takeOver(t, 2)
	if got := west.status().Level; got != feature.Floor {
		t.Errorf("the new hub serves at version %d", got)
	}
	expect(t, west.root(t), "old", "x")
}

func TestASpokeLeavesItsDirectoryAloneAtAnOldHub(t *testing.T) {
	t.Parallel()
	h := hubOfRelease(t, olderRelease, 1)[0]
	h.restartAs(t, lastRelease) // it supports the floor, but has never been raised to it
	s := h.west(t)
	s.refused(t, "upgrade the hub first")
	if _, err := os.Stat(filepath.Join(s.cfg.Spoke.Data, "namespaces", "main")); err == nil || markOf(s.cfg.Spoke.Data) != "" {
		t.Errorf("the spoke has touched its directory: %v, mark %q", err, markOf(s.cfg.Spoke.Data))
	}
}

func TestVersionsThatDoNotFit(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	s.cfg.Spoke.Speaks = fabric.Versions{Min: 98, Max: 99}
	s.refused(t, "speaks versions 98 to 99 and the hub "+fabric.Spoken().String())
	s.cfg.Spoke.Speaks = olderRelease
	s.refused(t, "upgrade the older one")
}

func TestAnOldSpokeIsRefusedBeforeItOpensAJournal(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	s.stop()
	namespace := filepath.Join(s.cfg.Spoke.Data, "namespaces", "main")
	must(t, os.RemoveAll(namespace))
	s.cfg.Spoke.Speaks = lastRelease
	s.refused(t, "upgrade the node")
	if _, err := os.Stat(filepath.Join(namespace, "journal")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the journal's directory: %v", err)
	}
}
