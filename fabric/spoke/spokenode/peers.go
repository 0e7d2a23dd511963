package spokenode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
	"github.com/spokefs/spokefs/internal/retry"
)

// This file makes a node part of its site's shared cache.

const (
	// introduceEvery is how often a node asks the hub for its peers. That heals a site that has split.
	introduceEvery = 30 * time.Second
	// introduceTime is how long the hub's nodes may take to answer.
	introduceTime = 3 * time.Second
)

// startPeers listens for the spoke's other nodes, if the configuration says so.
func (r *Remote) startPeers() error {
	cfg := r.cfg.Peer
	if cfg.Listen == "" {
		return nil
	}
	l, err := r.deps.Listen(cfg.Listen)
	if err != nil {
		return fmt.Errorf("spoke.peer.listen: %w", err)
	}
	r.joined = make(chan struct{})
	site := sitecache.Config{Name: r.cert.id.Load().Peer().Node}
	if !cfg.ClientOnly {
		site.Share = r.cfg.Cache.Bytes
	}
	if site.Advertise, err = peerAddress(cfg, l.Addr(), r.deps.Addrs); err == nil {
		r.peers, err = sitecache.Start(site, sitecache.Deps{
			Listener: l, Dial: r.deps.Dial, TLS: identity.SiteTLS(r.cert.id.Load), Store: r.grantedCache, Log: r.slog,
			NodeOf: identity.SiblingOf, MayOffer: r.mayOffer,
		})
	}
	if err != nil {
		l.Close()
		return err
	}
	r.peers.Handle(sitecache.ServiceVersions, sitecache.Answer(r.answerAsRegistrar))
	return nil
}

// peerAddress returns the address that the other nodes are to dial.
func peerAddress(cfg config.Peer, listening net.Addr, machine func() []netip.Addr) (netip.AddrPort, error) {
	addr, err := netip.ParseAddrPort(cmp.Or(cfg.Advertise, listening.String()))
	if err != nil || !addr.Addr().IsUnspecified() {
		return addr, err
	}
	all := machine()
	if v4 := slices.DeleteFunc(slices.Clone(all), netip.Addr.Is6); len(v4) > 0 {
		all = v4
	}
	if len(all) != 1 {
		return addr, fmt.Errorf("spoke.peer.listen = %q is a wildcard, and this machine has the addresses %v: "+
			"set spoke.peer.advertise to the one that the other nodes dial", cfg.Listen, all)
	}
	return netip.AddrPortFrom(all[0], addr.Port()), nil
}

// grantedCache returns the cache of a namespace, or nil unless the spoke has a grant for it.
func (s *Node) grantedCache(id uint64) *cache.Store {
	if granted := s.grantedSpoke(id); granted != nil {
		return granted.Cache()
	}
	return nil
}

func (s *Node) grantedSpoke(id uint64) *spoke.Spoke {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.spokes {
		if a.granted && a.spoke.Info().ID == id {
			return a.spoke
		}
	}
	return nil
}

// meetPeers joins the site once the hub has been reached, so that the first reads are shared too. It then keeps in touch.
func (r *Remote) meetPeers() {
	if r.peers == nil {
		return
	}
	r.met.Do(func() {
		r.introduce()
		close(r.joined)
		r.done.Go(func() {
			for {
				if !retry.Sleep(r.ctx, introduceEvery) {
					return
				}
				r.introduce()
			}
		})
	})
}

func (r *Remote) introduce() {
	ctx, cancel := context.WithTimeout(r.ctx, introduceTime)
	defer cancel()
	others, err := r.client.Introduce(ctx, r.peers.Addr())
	if err == nil {
		err = r.peers.Join(others)
	}
	if err != nil && !errors.Is(err, context.Canceled) && len(r.peers.Members()) == 1 { // otherwise those are nodes that have left
		r.slog.Warn("cannot reach the other nodes of the site; will retry", "err", err)
	}
}

// Peers returns the nodes that share their cache with this one, or nil without [spoke.peer].
func (r *Remote) Peers() *sitecache.Site { return r.peers }

// describePeers returns the site's shared cache, or nil if the node is not part of one.
func (r *Remote) describePeers() *admin.SiteCache {
	if r.peers == nil {
		return nil
	}
	out := &admin.SiteCache{Address: r.peers.Addr()}
	for _, m := range r.peers.Members() {
		out.Nodes++
		out.Bytes += m.Share
		if m.Trouble != nil {
			out.Avoided = append(out.Avoided, admin.AvoidedPeer{Name: m.Name, Address: m.Addr, Reason: m.Trouble.Error()})
		}
	}
	for _, k := range r.receiver.Copies() {
		out.Journals = append(out.Journals, admin.KeptJournal{Node: k.Node, Namespace: k.Namespace, Orphaned: k.Orphaned})
	}
	for _, sp := range r.ownNamespaces() {
		c := sp.Cache().Stats()
		out.Received += c.FromPeers
		out.Sent += c.ToPeers
	}
	return out
}

// ReachesHub reports whether the hub sends anything before ctx ends. On a busy link, that need not be the answer.
func (r *Remote) ReachesHub(ctx context.Context) bool {
	before := r.client.Stats().MessagesIn
	_, err := r.client.Site(ctx)
	return err == nil || r.client.Stats().MessagesIn > before
}
