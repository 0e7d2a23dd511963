package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
)

// This file carries admin calls from a hub node to the hub's other nodes and to spokes.

const (
	// adminLayer is the layer of the cluster address on which hub nodes serve admin calls to each other.
	adminLayer = "admin"
	// linkDialTimeout bounds the connection to another hub node, including its greeting.
	linkDialTimeout = 5 * time.Second
	// maxSeenNodes bounds the names of spoke nodes that are remembered after they have gone.
	maxSeenNodes = 1 << 16
)

// Link reaches the admin API of another node of the fabric. Calls over it are not authorized, audited or forwarded.
type Link struct {
	// Name is a hub node's name, or SPOKE/NODE.
	Name string
	// Spoke is the name of the node's spoke, or "" for a hub node.
	Spoke string
	// Transport sends requests to the node, whatever their URL's host. An error that wraps fabric.Unavailable means that
	// the request was not sent.
	Transport http.RoundTripper
}

// Client returns a client of the node.
func (l Link) Client() *admin.Client { return admin.NewClient(l.Transport) }

// nodeLinks finds the Link to another node. It has at most one tunnel for each spoke node, and hands out none of a node that
// this replica knows to be revoked.
type nodeLinks struct {
	*env
	system     *systemgroup.Group
	cluster    *membership
	residency  *residency.Guard
	namespaces *serving.Set

	tunnels     tunnels
	lastTraffic atomic.Pointer[func(admin.FabricNode)]
}

// PeerLinks returns links to the hub's other nodes, whether or not they are up.
func (nl *nodeLinks) PeerLinks() (all []Link) {
	for _, m := range nl.cluster.knownNodes() {
		if m.ID != nl.cluster.self.ID && nl.cluster.peers != nil {
			all = append(all, nl.peerLink(m))
		}
	}
	return all
}

func (nl *nodeLinks) peerLink(m system.Member) Link {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := nl.cluster.peers.dialAdmin(ctx, m.Cluster)
		if err != nil {
			return nil, &fabric.Error{Op: "reach hub node " + m.Name, Code: fabric.Unavailable, Err: err}
		}
		return conn, nil
	}
	// With a new connection for each request, a node that is down fails the dial, and so is known to have done nothing.
	return Link{Name: m.Name, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

// dialAdmin connects to a node's admin layer, and waits for the byte that shows that the node serves it.
func (p *peers) dialAdmin(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, linkDialTimeout)
	defer cancel()
	conn, err := p.mux.Dial(ctx, addr, adminLayer)
	if err != nil {
		return nil, err
	}
	conn.SetReadDeadline(time.Now().Add(linkDialTimeout))
	if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("it takes no admin calls from other nodes; it may be starting: %w", err)
	}
	return conn, conn.SetReadDeadline(time.Time{})
}

// greeter is a listener that sends one byte on each connection that it accepts.
type greeter struct{ net.Listener }

func (g greeter) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err == nil {
		conn.Write([]byte{1}) // the server notices a broken connection when it reads
	}
	return conn, err
}

// ServePeers answers the admin calls of the hub's other nodes until ctx ends.
func (nl *nodeLinks) ServePeers(ctx context.Context, handler http.Handler) error {
	if nl.cluster.peers == nil {
		return nil
	}
	return admin.ServeHandler(ctx, greeter{nl.cluster.peers.mux.Layer(adminLayer)}, handler)
}

// Leader returns a link to the node that leads a namespace, or nil if that is this node. It waits for an election.
func (nl *nodeLinks) Leader(ctx context.Context, ns string) (*Link, error) {
	link, _, err := nl.Leadership(ctx, ns)
	return link, err
}

// Leadership is Leader, and also returns a name that changes with every election, even if the same node wins it.
func (nl *nodeLinks) Leadership(ctx context.Context, ns string) (*Link, string, error) {
	if nl.cluster.peers == nil {
		return nil, "", nil
	}
	s, err := nl.namespaces.Synced(ctx, ns)
	if err != nil {
		return nil, "", err
	}
	term, _, _ := s.Log.Leading()
	id := s.Log.Leader().ID
	name := fmt.Sprintf("%v in term %d", id, term)
	for _, m := range nl.cluster.knownNodes() {
		if m.ID == id && id != nl.cluster.self.ID {
			return new(nl.peerLink(m)), name, nil
		}
	}
	return nil, name, nil
}

// tunnels holds the connections that spoke nodes have opened for the hub's calls.
type tunnels struct {
	mu     sync.Mutex // guards the fields below
	byName map[string]*tunnel
	seen   map[string]bool // the nodes that have had one, up to maxSeenNodes
}

type tunnel struct {
	link Link
	end  context.CancelFunc
}

// AcceptTunnel makes conn the way to a spoke node's admin API. It returns when ctx ends or the node opens another.
func (g rpcHandler) AcceptTunnel(ctx context.Context, p identity.Peer, conn net.Conn) error {
	if !g.h.system.Admitted(p.Spoke) && (g.h.system.Sync(ctx) != nil || !g.h.system.Admitted(p.Spoke)) {
		return &fabric.Error{Op: "spoke " + p.Spoke, Code: fabric.Denied, Err: errors.New("it is revoked or unknown")}
	}
	transport := &http.Transport{Protocols: new(http.Protocols), MaxResponseHeaderBytes: 64 << 10, DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	calls, err := transport.NewClientConn(ctx, "http", "node:80")
	if err != nil {
		return err
	}
	defer calls.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	t := &tunnel{Link{Name: p.SessionName(), Spoke: p.Spoke, Transport: calls}, end}
	g.h.nodeLinks.tunnels.add(t)
	defer g.h.nodeLinks.tunnels.remove(t)
	<-ctx.Done()
	return nil
}

// add registers a tunnel, and ends an earlier one of the same node.
func (ts *tunnels) add(t *tunnel) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if old := ts.byName[t.link.Name]; old != nil {
		old.end()
	}
	if ts.byName == nil {
		ts.byName = map[string]*tunnel{}
		ts.seen = map[string]bool{}
	}
	ts.byName[t.link.Name] = t
	if len(ts.seen) < maxSeenNodes {
		ts.seen[t.link.Name] = true
	}
}

func (ts *tunnels) hasSeen(name string) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.seen[name] || ts.byName[name] != nil
}

func (ts *tunnels) remove(t *tunnel) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.byName[t.link.Name] == t {
		delete(ts.byName, t.link.Name)
	}
}

// SpokeLinks returns links to the spoke nodes that are connected to this hub node, sorted by name. A spoke's answers
// are not to be trusted: bound their time and size.
func (nl *nodeLinks) SpokeLinks() (all []Link) {
	nl.tunnels.mu.Lock()
	open := slices.Collect(maps.Values(nl.tunnels.byName))
	nl.tunnels.mu.Unlock()
	for _, t := range open {
		if nl.system.Admitted(t.link.Spoke) && nl.residency.Verdict(residency.ParseNodeName(t.link.Name), "") == nil {
			all = append(all, t.link)
		}
	}
	slices.SortFunc(all, func(a, b Link) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// LinkTo returns a link to a node, or nil if name is this node. name is a hub node, SPOKE/NODE, or a spoke with one
// connected node. A trailing slash marks a spoke that has the same name as a hub node.
func (nl *nodeLinks) LinkTo(name string) (*Link, error) {
	if name == nl.cfg.Name {
		return nil, nil
	}
	for _, l := range nl.PeerLinks() {
		if l.Name == name {
			return &l, nil
		}
	}
	spoke, node, _ := strings.Cut(name, "/")
	found := slices.DeleteFunc(nl.SpokeLinks(), func(l Link) bool { return l.Spoke != spoke || node != "" && l.Name != name })
	op := fmt.Sprintf("node %.140q", name)
	switch {
	case len(found) == 1:
		return &found[0], nil
	case len(found) > 1:
		var names []string
		for _, l := range found {
			names = append(names, l.Name)
		}
		return nil, &fabric.Error{
			Op: op, Code: fabric.Invalid, Err: fmt.Errorf("the spoke has several nodes; name one of %s", strings.Join(names, ", ")),
		}
	case nl.system.Admitted(spoke):
		return nil, &fabric.Error{
			Op: op, Code: fabric.Unavailable, Err: fmt.Errorf("it is not connected to hub node %s", nl.cfg.Name),
		}
	}
	return nil, &fabric.Error{Op: op, Code: fabric.NotExist, Err: errors.New("no hub node or admitted spoke has that name")}
}
