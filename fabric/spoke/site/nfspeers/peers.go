// Package nfspeers connects the NFS servers of a spoke's nodes, so that they can share one address. It carries connections
// (forward.go), finds out which nodes can serve (health.go), and gives each file of a version 3 client one writer (writers.go).
// See docs/internals/nfs-site.md.
package nfspeers

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/singleflight"

	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
)

const (
	// answerTime is how long another node may take to answer a question.
	answerTime = 2 * time.Second
	// orphansTime is the same for TakeOrphans. Only changes wait for that, and giving up may let one happen twice.
	orphansTime = 4 * time.Second
	// maxAsked limits the nodes that get a question which is meant for all.
	maxAsked = 32
)

// Node is the node that runs the server.
type Node interface {
	// ReachesHub reports whether the hub answers before ctx ends.
	ReachesHub(ctx context.Context) bool
	// Drained reports whether the node is about to be removed.
	Drained() bool
}

// Peers implements nfs.Siblings.
type Peers struct {
	site *sitecache.Site
	name string
	node Node
	log  *slog.Logger

	writers   memo[uint64, uint32]   // what arbiters have answered
	decisions memo[uint64, uint32]   // what this node has answered
	silent    memo[string, struct{}] // arbiters that have not answered
	proposing singleflight.Group

	mu     sync.Mutex        // guards checks, and is held during a decision
	checks map[string]*check // the latest of each node, also of this one
}

// New returns the peers of a node. They can use it after Serve.
func New(site *sitecache.Site, node Node, log *slog.Logger) *Peers {
	return &Peers{site: site, name: site.Name(), node: node, log: log, checks: map[string]*check{}}
}

// orphansRequest is the argument of TakeOrphans.
type orphansRequest struct {
	Client netip.Addr `json:"client"`
	Mount  uint32     `json:"mount"`
}

// Serve answers the other nodes from now on, and returns the listener for the connections that they forward.
func (p *Peers) Serve(giveOrphans func(client netip.Addr, mount uint32) []byte) *Listener {
	p.site.Handle(sitecache.ServiceNFSOrphans, sitecache.Answer(func(_ context.Context, _ string, r orphansRequest) ([]byte, error) {
		return giveOrphans(r.Client, r.Mount), nil
	}))
	p.site.Handle(sitecache.ServiceNFSHealth, sitecache.Answer(func(context.Context, string, struct{}) (health, error) {
		return p.check(p.name).await(), nil
	}))
	p.site.Handle(sitecache.ServiceNFSWriter, sitecache.Answer(func(_ context.Context, _ string, q proposal) (uint32, error) {
		return p.decide(q), nil
	}))
	l := newListener()
	p.site.Handle(sitecache.ServiceNFS, l.take)
	return l
}

func tagOf(name string) uint32 { return uint32(xxh3.HashString(name)) }

// Tag implements nfs.Siblings.
func (p *Peers) Tag() uint32 { return tagOf(p.name) }

// nameOf returns the name of the other node with a tag, or "".
func (p *Peers) nameOf(tag uint32) string {
	others, _, _ := p.site.View()
	if i := slices.IndexFunc(others, func(name string) bool { return tagOf(name) == tag }); i >= 0 {
		return others[i]
	}
	return ""
}

// asked returns the nodes that get a question which is meant for all.
func (p *Peers) asked() []string {
	others, _, _ := p.site.View()
	return others[:min(len(others), maxAsked)]
}

// TakeOrphans implements nfs.Siblings.
func (p *Peers) TakeOrphans(ctx context.Context, client netip.Addr, mount uint32) []byte {
	ctx, cancel := context.WithTimeout(ctx, orphansTime)
	defer cancel()
	nodes := p.asked()
	lists := make([][]byte, len(nodes))
	var calls sync.WaitGroup
	for i, name := range nodes {
		calls.Go(func() { // a node that fails has none to give
			lists[i], _ = sitecache.Call[[]byte](ctx, p.site, name, sitecache.ServiceNFSOrphans, orphansRequest{client, mount})
		})
	}
	calls.Wait()
	return slices.Concat(lists...)
}
