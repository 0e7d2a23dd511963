// Package sitecache pools the caches of a spoke's nodes, so that a chunk crosses the WAN once per site.
//
// Nodes track each other with hashicorp/memberlist (gossip.go). Each run of chunks has one owner (placement.go), which
// fetches it from the hub and serves it (server.go) to the others (peer.go). Package cache decides when to ask.
// Chunks never change, so nodes that disagree about an owner only fetch twice. docs/internals/protocols/peers.md has the protocol.
package sitecache

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
)

// Config describes this node.
type Config struct {
	Name      string         // unique in the site
	Advertise netip.AddrPort // where the others reach Deps.Listener
	Share     int64          // its weight, in bytes of cache; 0: it owns nothing
}

// Deps are the dependencies of a Site.
type Deps struct {
	Listener net.Listener
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	// TLS is for both ends of a connection, and must accept only the nodes of this spoke.
	TLS *tls.Config
	// Store returns the cache of a namespace that the spoke is granted, or nil.
	Store func(namespace uint64) *cache.Store
	// NodeOf returns the name in the certificate of a connection's other end.
	NodeOf func(tls.ConnectionState) string
	// MayOffer, if set, waits until the node has met its peers, and reports whether they take offers.
	MayOffer func(context.Context) bool
	Log      *slog.Logger
}

// Site is one node's view of its site.
type Site struct {
	cfg   Config
	deps  Deps
	self  atomic.Pointer[share]
	conns *connPool
	list  *memberlist.Memberlist

	started time.Time

	packets chan *memberlist.Packet
	streams chan net.Conn

	handlers sync.Map // Service to Handler
	offers   offers

	mu      sync.Mutex              // serializes changes of peers, and guards changed
	changed chan struct{}           // see View
	peers   atomic.Pointer[[]*peer] // the other live nodes

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	done sync.WaitGroup
}

func newSite(cfg Config, deps Deps) *Site {
	s := &Site{
		cfg: cfg, deps: deps, started: time.Now(),
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn), changed: make(chan struct{}),
		offers: offers{added: make(chan struct{}, 1), awaited: make(chan chan struct{}), runs: map[uint64][][]storage.Ref{}},
	}
	s.peers.Store(new([]*peer))
	s.self.Store(new(shareOf(cfg.Name, cfg.Share)))
	s.Handle(serviceRuns, s.serveRuns)
	s.Handle(serviceTake, Answer(s.taker((*cache.Store).FillFrom)))
	s.Handle(serviceOffer, Answer(s.taker((*cache.Store).FillSpare)))
	return s
}

// Start serves a site that has only this node so far.
func Start(cfg Config, deps Deps) (*Site, error) {
	s := newSite(cfg, deps)
	s.conns = newConnPool(deps.Dial, deps.TLS)
	s.ctx, s.stop = context.WithCancel(context.Background())
	var err error
	if s.list, err = memberlist.Create(s.gossipConfig()); err != nil {
		s.stop()
		return nil, fmt.Errorf("site cache: %w", err)
	}
	s.done.Go(s.accept)
	s.done.Go(s.sendOffers)
	s.done.Go(func() { s.conns.expire(s.ctx) })
	return s, nil
}

// Addr returns the address at which the other nodes reach this one.
func (s *Site) Addr() string { return s.cfg.Advertise.String() }

// Join meets the nodes at those addresses that are not members yet, and through them the rest. It returns when one has
// answered, or with the last error.
func (s *Site) Join(addrs []string) (err error) {
	known := map[string]bool{s.Addr(): true}
	for _, p := range *s.peers.Load() {
		known[p.addr] = true
	}
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return known[a] })
	results := make(chan error, len(addrs))
	for _, addr := range addrs {
		go func() {
			_, err := s.list.Join([]string{addr})
			results <- err
		}()
	}
	for range addrs {
		if err = <-results; err == nil {
			break
		}
	}
	return err
}

// leaveTime is how long a stopping node tries to tell the others. They also find out by themselves.
const leaveTime = time.Second

// Close leaves the site.
func (s *Site) Close() error {
	s.list.Leave(leaveTime)
	s.stop()
	err := cmp.Or(s.list.Shutdown(), s.deps.Listener.Close())
	s.done.Wait()
	return err
}

// setPeer adds, replaces or, if p is nil, removes a node.
func (s *Site) setPeer(name string, p *peer) {
	defer s.notify()
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(*s.peers.Load()), func(q *peer) bool { return q.name == name })
	if p != nil {
		all = append(all, p)
	}
	s.peers.Store(&all)
}

// owner returns the peer that owns a run, or nil if this node does or nobody can.
func (s *Site) owner(run cache.Run) (best *peer) {
	highest, now := s.self.Load().bid(uint64(run)), time.Now()
	for _, p := range *s.peers.Load() {
		if bid := p.share.bid(uint64(run)); bid > highest && p.trouble(now) == nil {
			best, highest = p, bid
		}
	}
	return best
}

// placed returns the name of a run's owner among all nodes but one, even if it is being avoided; "" if there is none.
func (s *Site) placed(run cache.Run, without string) (best string) {
	highest := 0.0
	if own := s.self.Load().bid(uint64(run)); own > 0 && without != s.cfg.Name {
		best, highest = s.cfg.Name, own
	}
	for _, p := range *s.peers.Load() {
		if bid := p.share.bid(uint64(run)); bid > highest && p.name != without {
			best, highest = p.name, bid
		}
	}
	return best
}

// OtherOwner returns the name of the node that owns a run, or "" if this one does.
func (s *Site) OtherOwner(run cache.Run) string {
	if p := s.owner(run); p != nil {
		return p.name
	}
	return ""
}

// Owns reports whether a run is in this node's share.
func (s *Site) Owns(run cache.Run) bool { return s.placed(run, "") == s.cfg.Name }

func (s *Site) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}

// View returns the other nodes, a number that is equal at all nodes that agree on the shares, and a channel that is
// closed when either changes.
func (s *Site) View() (others []string, view uint64, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	view = s.self.Load().mark()
	for _, p := range *s.peers.Load() {
		others, view = append(others, p.name), view+p.share.mark()
	}
	return others, view, s.changed
}

// Namespace returns the site as the cache of one namespace uses it.
func (s *Site) Namespace(id uint64) cache.Site { return namespaceSite{s, id} }

type namespaceSite struct {
	site *Site
	id   uint64
}

// HasPeers implements cache.Site.
func (n namespaceSite) HasPeers() bool { return len(*n.site.peers.Load()) > 0 }

// Owner implements cache.Site.
func (n namespaceSite) Owner(run cache.Run) cache.Peer {
	if p := n.site.owner(run); p != nil {
		return namespacePeer{p, n.id}
	}
	return nil
}

// Member is a node of the site.
type Member struct {
	Name, Addr string
	Share      int64
	Trouble    error // why this node avoids it at the moment, or nil
}

// Members returns the live nodes, this one included, sorted by name.
func (s *Site) Members() []Member {
	all := []Member{{Name: s.cfg.Name, Addr: s.Addr(), Share: int64(s.self.Load().weight)}}
	for _, p := range *s.peers.Load() {
		all = append(all, Member{p.name, p.addr, int64(p.share.weight), p.trouble(time.Now())})
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}
