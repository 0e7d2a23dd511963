package node

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

var quiet = slog.New(slog.DiscardHandler)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fabricNode is a process that runs inside the test.
type fabricNode struct {
	*Process
	cfg    config.Config
	socket *admin.Client
	stop   func()
}

// testFabric is a hub and its spokes.
type testFabric struct {
	t    *testing.T
	dir  string
	hubs []*fabricNode
}

// newFabric starts a hub. more is added to the [hub] table of each node.
func newFabric(t *testing.T, nodes int, more string) *testFabric {
	t.Parallel()
	dir := testenv.SocketDir(t)
	f := &testFabric{t: t, dir: dir}
	for i := 1; i <= nodes; i++ {
		text := fmt.Sprintf("[hub]\nname = 'hub-%d'\ndata = '%s/hub-%[1]d'\nbucket.path = '%[2]s/bucket'\nlease = '5s'\nlisten = %q\n", i, dir, f.addr())
		if nodes > 1 {
			text += fmt.Sprintf("cluster = %q\n", f.addr())
		}
		n := f.configure(text + more)
		if i > 1 {
			token, err := f.hubs[0].socket.HubToken(t.Context(), time.Hour)
			noError(t, err)
			noError(t, hubnode.Join(t.Context(), *n.cfg.Hub, token, Host(quiet)))
		}
		f.start(n)
		f.hubs = append(f.hubs, n)
		if nodes > 1 {
			f.awaitMembers(i)
		}
	}
	return f
}

func (f *testFabric) awaitMembers(n int) {
	harness.Eventually(f.t, "all hub nodes vote", func() error {
		all, err := f.hubs[0].socket.Members(f.t.Context())
		if len(all) != n || all[n-1].State == admin.MemberJoining {
			return fmt.Errorf("%+v, %v", all, err)
		}
		return nil
	})
}

func (f *testFabric) addr() string {
	addr, err := harness.FreeAddr()
	noError(f.t, err)
	return addr
}

func (f *testFabric) configure(text string) *fabricNode {
	cfg, err := config.Parse("test", []byte(text))
	noError(f.t, err)
	if cfg.Hub != nil {
		return &fabricNode{cfg: cfg, socket: admin.Dial(filepath.Join(cfg.Hub.Data, "admin.sock"))}
	}
	return &fabricNode{cfg: cfg, socket: admin.Dial(filepath.Join(cfg.Spoke.Data, "admin.sock"))}
}

func (f *testFabric) start(n *fabricNode) {
	f.t.Helper()
	p, err := Start(f.t.Context(), n.cfg, "test", quiet)
	noError(f.t, err)
	n.Process, n.stop = p, sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second) // the other nodes may be gone
		defer cancel()
		p.Close(ctx)
	})
	f.t.Cleanup(n.stop)
}

// namespace creates a namespace and a portal of the same name.
func (f *testFabric) namespace(name string) {
	f.t.Helper()
	noError(f.t, f.hubs[0].socket.CreateNamespace(f.t.Context(), name))
	noError(f.t, f.hubs[0].socket.SetPortal(f.t.Context(), system.Portal{Name: name, Namespace: name, Path: "/"}))
}

// spoke starts a spoke of one node, and waits until each hub node can call it.
func (f *testFabric) spoke(name string, namespaces ...string) *fabricNode {
	f.t.Helper()
	join := admin.Join{Spoke: name, TTL: time.Hour, Uses: 1}
	for _, ns := range namespaces {
		join.Grants = append(join.Grants, system.Grant{Namespace: ns})
	}
	token, err := f.hubs[0].socket.Token(f.t.Context(), join)
	noError(f.t, err)
	n := f.configure(fmt.Sprintf("[spoke]\ndata = '%s/%s'\n", f.dir, name))
	noError(f.t, spokenode.Join(f.t.Context(), n.cfg.Spoke.Data, token, Host(quiet)))
	f.start(n)
	for _, h := range f.hubs {
		harness.Eventually(f.t, "the spoke connects", func() error { _, err := h.hub.LinkTo(name); return err })
	}
	return n
}

func TestAHubNodeCallsEveryOtherNode(t *testing.T) {
	f := newFabric(t, 2, "")
	f.namespace("data")
	west := f.spoke("west", "data")
	from := f.hubs[1].hub
	links := append(from.PeerLinks(), from.SpokeLinks()...)
	if len(links) != 2 {
		t.Fatalf("links: %+v", links)
	}
	for _, l := range links {
		if s, err := l.Client().Status(t.Context()); err != nil || s.Node != l.Name {
			t.Errorf("status of %s is that of %q: %v", l.Name, s.Node, err)
		}
	}
	west.stop()
	harness.Eventually(t, "a stopped spoke has no link", func() error {
		if links := from.SpokeLinks(); len(links) > 0 {
			return fmt.Errorf("%+v", links)
		}
		return nil
	})
}
