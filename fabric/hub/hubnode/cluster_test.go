package hubnode

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
)

// freePort gives an address that nobody listens at now.
func freePort(t *testing.T) string {
	t.Helper()
	addr, err := harness.FreeAddr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// startNode starts the i-th node of a hub; token is what it joins with, "" for the first one.
// A test that joins must not be parallel: a join has 30 s, and other tests can starve it under the race detector.
func startNode(t *testing.T, dir string, i int, token string) *testNode {
	t.Helper()
	text := fmt.Sprintf("[hub]\nname = \"hub-%d\"\ndata = %q\nlisten = %q\ncluster = %q\nlease = \"5s\"\n[hub.bucket]\npath = %q\n",
		i, filepath.Join(dir, fmt.Sprint("hub-", i)), freePort(t), freePort(t), filepath.Join(dir, "bucket"))
	cfg, err := config.Parse("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		if err := Join(t.Context(), *cfg.Hub, token, thisMachine); err != nil {
			t.Fatal(err)
		}
	}
	n := &testNode{cfg: cfg}
	n.start(t)
	t.Cleanup(n.stop)
	return n
}

// eventually waits for a condition. Its limit is far beyond what a busy machine needs, and names the wait of a test that hangs.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for hung := time.After(5 * time.Minute); !ok(); {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-hung:
			t.Fatalf("never: %s", what)
		}
	}
}

// root is root's view of the portal "main" at a node, once it shows there.
func (n *testNode) root(t *testing.T) fabric.FS {
	t.Helper()
	var p fabric.Portal
	eventually(t, "a portal made at one node shows at another", func() (ok bool) {
		var err error
		p, err = n.spoke.Site.Portal("main")
		return err == nil
	})
	return p.As(fabric.Root())
}

// A hub of three nodes: what is written at one is read at the others, whichever of them ends; a new node
// takes the place of one that was removed.
func TestHubOfThree(t *testing.T) {
	dir := t.TempDir()
	nodes := []*testNode{startNode(t, dir, 1, "")}
	if err := nodes[0].CreateNamespace(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	if err := nodes[0].SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}); err != nil {
		t.Fatal(err)
	}
	join := func(i int) {
		token, err := nodes[0].HubToken(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, startNode(t, dir, i, token))
	}
	join(2)
	join(3)
	fs := nodes[1].root(t)
	write(t, fs, fs.Root(), "a", []byte("from 2"))
	expect(t, nodes[2].root(t), "a", "from 2")
	voteThree(t, nodes)

	nodes[0].stop() // it began the hub, and led it all
	fs = nodes[1].root(t)
	write(t, fs, fs.Root(), "b", []byte("without 1"))
	expect(t, nodes[2].root(t), "b", "without 1")
	if err := nodes[1].RemoveMember(t.Context(), "hub-1"); err != nil {
		t.Fatal(err)
	}
	if err := nodes[1].RemoveMember(t.Context(), "hub-1"); fabric.CodeOf(err) != fabric.NotExist {
		t.Errorf("removed twice: %v", err)
	}
	old := nodes[0]
	nodes = nodes[1:]
	join(4)
	expect(t, nodes[2].root(t), "b", "without 1")
	voteThree(t, nodes)
	all, err := nodes[2].Members(t.Context())
	if err != nil || len(all) != 3 {
		t.Errorf("members: %+v, %v", all, err)
	}

	// The one that was removed is told, if it comes back with its old disk.
	old.start(t)
	var removed error
	eventually(t, "a removed node ends", func() bool {
		select {
		case removed = <-old.hub.Failed():
			return true
		default:
			return false
		}
	})
	if removed == nil {
		t.Error("no reason was given")
	}
}

// voteThree waits until all three nodes vote in all groups.
func voteThree(t *testing.T, nodes []*testNode) {
	t.Helper()
	eventually(t, "three nodes vote in each group", func() bool {
		for _, n := range nodes {
			groups := n.hub.cluster.groups()
			if len(groups) != 2 {
				return false
			}
			for _, g := range groups {
				if v, err := g.Log.Voters(); err != nil || len(v) != 3 {
					return false
				}
			}
		}
		return true
	})
}

func expect(t *testing.T, fs fabric.FS, name, want string) {
	t.Helper()
	if got := read(t, fs, fs.Root(), name); string(got) != want {
		t.Errorf("%s is %q, want %q", name, got, want)
	}
}
