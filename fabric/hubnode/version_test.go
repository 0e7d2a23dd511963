package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/feature"
)

// Hub nodes and a spoke are upgraded one by one. They work together all along, and the level waits for the last.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	old, now := fabric.Versions{Min: 1, Max: 2}, fabric.Versions{Min: 2, Max: 3}
	dir := t.TempDir()
	hubs := []*testNode{hubWithMain(t, dir)}
	h, s := hubs[0], hubs[0].west(t)
	for i := 2; i <= 3; i++ {
		token, err := h.HubToken(t.Context(), time.Hour)
		must(t, err)
		hubs = append(hubs, startNode(t, dir, i, token))
	}
	voteThree(t, hubs)
	last := hubs[2]
	hubAt := func(v fabric.Versions) {
		last.stop()
		last.cfg.Hub.Speaks = v
		last.start(t)
		eventually(t, "the node announces itself", func() bool { _, self, _ := last.hub.cluster.members(); return self.Speaks == v })
	}
	spokeAt := func(v fabric.Versions) {
		s.stop()
		s.cfg.Spoke.Speaks = v
		s.start(t)
		write(t, s.root(t), fabric.RootIno, v.String(), []byte("x"))
		expect(t, last.root(t), v.String(), "x")
	}
	limited := system.Grant{Namespace: "main", Protocols: []string{"nfs"}}
	waitsFor := func(node string) {
		err := h.SetGrant(t.Context(), admin.Grant{Spoke: "west", Grant: limited})
		if !errors.Is(err, fabric.Unsupported) || !strings.Contains(err.Error(), node) {
			t.Fatalf("while %s is old: %v", node, err)
		}
		if g, _, _ := h.hub.system.GrantOf("west", "main"); g.Protocols != nil || h.hub.system.ClusterVersion() != 2 {
			t.Fatalf("level %d, %+v", h.hub.system.ClusterVersion(), g)
		}
	}
	hubAt(old)
	spokeAt(old)
	waitsFor("west/")
	spokeAt(now)
	waitsFor("hub-3")
	hubAt(now)
	h.grant(t, limited)
	for _, n := range append(hubs, s) {
		eventually(t, "status shows the level", func() bool { st := n.status(); return st.Level == 3 })
	}
	s.stop()
	last.stop()
	last.cfg.Hub.Speaks = old
	last.start(t)
	if err := <-last.hub.Failed(); !errors.Is(err, fabric.Unsupported) {
		t.Errorf("the old program again: %v", err)
	}
}

func TestVersionsThatDoNotFit(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	s.cfg.Spoke.Speaks = fabric.Versions{Min: 98, Max: 99}
	s.refused(t, "speaks versions 98 to 99 and the hub "+fabric.Spoken().String())
	s.cfg.Spoke.Speaks = fabric.Versions{Min: 3, Max: fabric.Spoken().Max}
	s.refused(t, "spokefs hub raise")
	must(t, h.Raise(t.Context()))
	s.start(t)
	s.stop()
	s.cfg.Spoke.Speaks = fabric.Versions{Min: 1, Max: 2}
	s.refused(t, "upgrade the node")
}

func TestAnOldSpokeIsRefusedBeforeItOpensAJournal(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	s.stop()
	must(t, h.Raise(t.Context()))
	namespace := filepath.Join(s.cfg.Spoke.Data, "namespaces", "main")
	must(t, os.RemoveAll(namespace))
	s.cfg.Spoke.Speaks = fabric.Versions{Min: feature.Oldest, Max: feature.Newest() - 1}
	s.refused(t, "upgrade the node")
	if _, err := os.Stat(filepath.Join(namespace, "journal")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the journal's directory: %v", err)
	}
}

func TestARaiseMarksTheDataDirectories(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	markOf := func(dir string) string {
		target, _ := os.Readlink(filepath.Join(dir, "LOCK"))
		return target
	}
	eventually(t, "version 13", func() bool { return h.hub.RaiseVersion(t.Context(), feature.LastUnmarked) == nil })
	s.start(t)
	if mark := markOf(h.cfg.Hub.Data) + markOf(s.cfg.Spoke.Data); mark != "" {
		t.Errorf("release 0.5.0 could not come back: %s", mark)
	}
	must(t, h.Raise(t.Context()))
	want := fmt.Sprint("LOCK.needs-cluster-version-", feature.Newest())
	if mark := markOf(h.cfg.Hub.Data); mark != want {
		t.Errorf("the hub's mark is %q", mark)
	}
	eventually(t, "the spoke marks its directory", func() bool { return markOf(s.cfg.Spoke.Data) == want })
	s.stop()
	s.start(t) // this release opens a directory that it has marked
}

func TestDelegationsWaitForTheLastOldNode(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	spokeAt := func(version uint32) {
		s.stop()
		s.cfg.Spoke.Speaks = fabric.Versions{Min: fabric.VersionBase, Max: version}
		s.start(t)
		write(t, s.root(t), fabric.RootIno, s.cfg.Spoke.Speaks.String(), []byte("x"))
	}
	portal := system.Portal{Name: "env", Namespace: "main", Path: "/"}
	spokeAt(fabric.VersionDelegations - 1)
	must(t, h.SetPortal(t.Context(), portal))
	portal.Delegations = true
	if err := h.SetPortal(t.Context(), portal); !errors.Is(err, fabric.Unsupported) || !strings.Contains(err.Error(), "west/") {
		t.Fatalf("while the spoke is old: %v", err)
	}
	spokeAt(fabric.VersionDelegations)
	must(t, h.SetPortal(t.Context(), portal))
	if got := h.hub.system.ClusterVersion(); got != fabric.VersionDelegations {
		t.Errorf("the cluster version is %d", got)
	}
}

func TestOnlyANewHubGetsTheInitialVersion(t *testing.T) {
	t.Parallel()
	newest := fabric.Spoken().Max
	for _, c := range []struct {
		settings string
		want     uint32
	}{
		{"", fabric.VersionBase},
		{"initial_cluster_version = 7", 7},
		{`initial_cluster_version = "Newest"`, newest},
		{fmt.Sprintf("initial_cluster_version = \"newest\"\ncluster = %q", freePort(t)), newest},
	} {
		cfg, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nlisten = %q\n%s", t.TempDir(), freePort(t), c.settings))
		must(t, err)
		n := &testNode{cfg: cfg}
		t.Cleanup(n.stop)
		for _, name := range []string{"first", "second"} {
			n.start(t)
			must(t, n.CreateNamespace(t.Context(), name))
			if got := n.status().Level; got != c.want {
				t.Errorf("%q, %s start: the cluster version is %d, want %d", c.settings, name, got, c.want)
			}
			n.stop()
			n.cfg.Hub.InitialClusterVersion.Number = newest
		}
	}
}
