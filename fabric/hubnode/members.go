package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// This file keeps a hub's nodes together. Which nodes there are is a matter of the system group; each
// node looks there twice a second, serves the namespaces that it finds, and makes the members of the
// groups that it leads those that are wanted. Every step may be made again, by whichever node leads then.

// tendEvery is how soon a node sees what the system group has decided.
const tendEvery = 500 * time.Millisecond

// spreadEvery is how often a node that leads a group gives it to the one that should, if that one can.
const spreadEvery = 10 * time.Second

// standing says who this node is among the hub's, for as long as its folder lives.
type standing struct {
	ID string `json:"id"`
	// Joined: a hub took this node in. Else it began one.
	Joined bool `json:"joined,omitempty"`
}

// standingOf reads who the node of a folder is; a new one begins a hub.
func standingOf(dir disk.Dir, name string) (s standing, err error) {
	p, err := readFile(dir, "node")
	if err != nil {
		return s, err
	}
	if len(p) > 0 {
		return s, json.Unmarshal(p, &s)
	}
	if p, err = readFile(dir, "cluster"); err != nil {
		return s, err
	}
	s.ID = name // a folder from before there were IDs
	if len(p) == 0 {
		s.ID = newID(name)
	}
	return s, s.save(dir)
}

func (s standing) save(dir disk.Dir) error {
	p, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return writeFile(dir, "node", p)
}

// newID is a name that no other folder has: a node that lost its disk is another one, since it does
// not know what it has promised.
func newID(name string) string {
	var p [6]byte
	rand.Read(p[:])
	return name + "-" + hex.EncodeToString(p[:])
}

// JoinHub makes the data folder of a configuration a node of the hub that a token is for. A folder that
// is a node already keeps what it is, and the token stays good.
func JoinHub(ctx context.Context, cfg config.Hub, token string) error {
	t, err := identity.ParseToken(token)
	if err != nil {
		return err
	}
	if t.Spoke != system.HubRole {
		return errors.New("the token is for a spoke: 'spokefs hub token' makes one for a node of the hub")
	}
	if cfg.Cluster == "" {
		return errors.New("hub.cluster: the address where the hub's other nodes reach this one is needed")
	}
	addrs, err := advertise(&cfg, machineAddrs())
	if err != nil {
		return err
	}
	dir, err := disk.OS(cfg.Data)
	if err != nil {
		return err
	}
	if p, err := readFile(dir, "node"); err != nil || len(p) > 0 {
		return err
	}
	s := standing{ID: newID(cfg.Name), Joined: true}
	probe, remove, err := offerProbe(ctx, cfg.Bucket, dir)
	if err != nil {
		return err
	}
	defer remove()
	member, err := json.Marshal(applicant{system.Member{ID: s.ID, Name: cfg.Name, Addr: addrs.spokes, Cluster: addrs.cluster, Speaks: cfg.Versions()}, probe})
	if err != nil {
		return err
	}
	authority, cluster, err := wire.JoinHub(ctx, wire.Config{Speaks: cfg.Versions()}, t, member)
	if fabric.CodeOf(err) == fabric.Precondition {
		return errOtherBucket
	}
	if err != nil {
		return fmt.Errorf("join the hub at %s: %w", t.Hub, err)
	}
	ca, err := dir.Dir("ca")
	if err != nil {
		return err
	}
	if err := identity.ImportCA(ca, authority); err != nil {
		return err
	}
	return errors.Join(writeFile(dir, "cluster", []byte(cluster)), s.save(dir))
}

// applicant is a node that asks to join.
type applicant struct {
	system.Member
	Probe string `json:",omitempty"` // the key of an object that it has written to its bucket
}

// JoinHub implements wire.Deps.
func (g gate) JoinHub(ctx context.Context, secretHash [32]byte, member []byte) ([]byte, string, error) {
	var m applicant
	if err := json.Unmarshal(member, &m); err != nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Invalid, Err: err}
	}
	if g.h.peers == nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Unsupported, Err: errors.New("hub.cluster is not set at this node: others cannot reach it")}
	}
	if err := g.h.findProbe(ctx, m.Probe); err != nil {
		return nil, "", err
	}
	if _, err := g.h.change(ctx, "join hub", system.Command{RedeemToken: &system.Redeem{Hash: secretHash, Spoke: system.HubRole}}); err != nil {
		return nil, "", err
	}
	if _, err := g.h.change(ctx, "join hub", system.Command{SetMember: &m.Member}); err != nil {
		return nil, "", err
	}
	id, err := g.h.clusterID()
	if err != nil {
		return nil, "", err
	}
	authority, err := g.h.ca.Export()
	return authority, id, err
}

// peers reaches the hub's other nodes.
type peers struct {
	mux  *consensus.Mux
	addr string // at which the other nodes dial this one

	spokeAddr string // at which spokes dial this node
	dial      dialFunc
	contacts  contacts
}

// openPeers listens for the hub's other nodes.
func openPeers(ca *identity.CA, cfg *config.Hub) (*peers, error) {
	addrs, err := advertise(cfg, machineAddrs())
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(addrs.cluster)
	if err != nil {
		return nil, fmt.Errorf("hub.cluster: %w", err)
	}
	conf, err := identity.HubTLS(ca, host)
	if err != nil {
		return nil, err
	}
	l, err := tls.Listen("tcp", cfg.Cluster, conf)
	if err != nil {
		return nil, fmt.Errorf("hub.cluster: %w", err)
	}
	d := &tls.Dialer{Config: conf}
	if !isWildcard(cfg.Cluster) {
		addrs.cluster = l.Addr().String()
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	return &peers{
		addr: addrs.cluster, spokeAddr: addrs.spokes, mux: consensus.NewMux(l, dial),
		dial: dial, contacts: contacts{byAddr: map[string]contact{}},
	}, nil
}

// me is this node as the others know it.
func (h *Hub) me() system.Member {
	return system.Member{ID: h.who.ID, Name: h.cfg.Name, Addr: h.peers.spokeAddr, Cluster: h.peers.addr, Speaks: h.cfg.Versions()}
}

func voter(m system.Member) consensus.Voter { return consensus.Voter{ID: m.ID, Addr: m.Cluster} }

// members reads the hub's nodes, as this one knows them.
func (h *Hub) members() (all []system.Member, self system.Member, known bool) {
	v, done := h.system.state.View()
	defer done()
	for m := range system.Members(v) {
		all = append(all, m)
	}
	self, known = system.GetMember(v, h.who.ID)
	return all, self, known
}

// tend keeps this node what the hub wants it to be, until ctx ends or it is removed.
func (h *Hub) tend(ctx context.Context) error {
	t := time.NewTicker(tendEvery)
	defer t.Stop()
	spread := time.Now()
	for {
		all, self, known := h.members()
		if err := h.fits(ctx, h.cfg.Name, h.cfg.Versions()); errors.Is(err, fabric.Unsupported) {
			return err
		}
		switch {
		case self.Removed || known && h.system.log.Removed(ctx):
			return fmt.Errorf("node %s was removed from the hub; an empty data folder can join again", h.cfg.Name)
		case !known && !h.who.Joined || known && self != h.me():
			h.attempt(ctx, "tell the hub who this node is", func(ctx context.Context) error {
				me := h.me()
				_, err := h.change(ctx, "set member", system.Command{SetMember: &me})
				return err
			})
		case known:
			h.attempt(ctx, "serve the hub's namespaces", h.serveAll)
			h.attempt(ctx, "begin a namespace", h.beginAll)
			now := time.Now()
			turn := now.Sub(spread) >= spreadEvery
			if turn {
				spread = now
			}
			h.settle(ctx, all, turn)
			h.home.know(all)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// beginAll makes the roots of namespaces whose maker died before it did.
func (h *Hub) beginAll(ctx context.Context) error {
	h.mu.Lock()
	all := slices.Collect(maps.Values(h.served))
	h.mu.Unlock()
	var errs []error
	for _, s := range all {
		if _, ours, _ := s.group.log.Leading(); ours && !s.begun() {
			errs = append(errs, s.begin(ctx))
		}
	}
	return errors.Join(errs...)
}

// attempt makes one try of something that is tried again.
func (h *Hub) attempt(ctx context.Context, what string, do func(ctx context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := do(ctx); err != nil && ctx.Err() == nil {
		h.slog.Warn("cannot yet "+what, "err", err)
	}
}

// settle makes one step in each group that this node leads.
func (h *Hub) settle(ctx context.Context, all []system.Member, spread bool) {
	want := make([]consensus.Voter, len(all))
	for i, m := range all {
		want[i] = voter(m)
	}
	for name, g := range h.groups() {
		if _, ours, _ := g.log.Leading(); !ours {
			continue
		}
		done, err := g.log.Settle(ctx, want)
		if err != nil {
			h.slog.Debug("members", "group", name, "err", err)
			continue
		}
		if best := preferred(name, all); done && spread && best.ID != h.who.ID {
			if err := g.log.Hand(ctx, voter(best)); err != nil {
				h.slog.Debug("leadership stays", "group", name, "err", err)
			}
		}
	}
}

// preferred is the node that should lead a group, if all are well: a different one for each, and the
// same one whoever asks (rendezvous hashing).
func preferred(group string, all []system.Member) (best system.Member) {
	var top uint64
	for _, m := range all {
		if s := xxh3.HashString(group + "\x00" + m.ID); best.ID == "" || s > top {
			best, top = m, s
		}
	}
	return best
}

// nameOf is the name of a node of the hub, as this one knows it.
func (h *Hub) nameOf(id string) string {
	if id == h.who.ID {
		return h.cfg.Name
	}
	v, done := h.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Name
}

// Members implements admin.Node. Without a leader it answers from what this node knows.
func (p *Process) Members(ctx context.Context) ([]admin.Member, error) {
	if err := p.onlyHub("list the hub's nodes"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_ = p.hub.system.sync(ctx)
	return p.hub.describeMembers(), nil
}

// HubToken implements admin.Node.
func (p *Process) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	if err := p.onlyHub("hub token"); err != nil {
		return "", err
	}
	if p.hub.peers == nil {
		return "", &fabric.Error{Op: "hub token", Code: fabric.Unsupported, Err: errors.New("set hub.cluster in this node's configuration first, so that others can reach it")}
	}
	if ttl <= 0 || ttl > maxTokenTime {
		return "", &fabric.Error{Op: "hub token", Code: fabric.Invalid, Err: fmt.Errorf("it can be good for %v at most", maxTokenTime)}
	}
	return p.token(ctx, system.HubRole, ttl, 1)
}

// RemoveMember implements admin.Node.
func (p *Process) RemoveMember(ctx context.Context, name string) error {
	return p.set(ctx, "remove node "+name, system.Command{RemoveMember: name})
}

// leads is where spokes reach the node that leads a group; "" if that is this one. A node that knows of no
// leader may be cut off from one, and names any other.
func (h *Hub) leads(g *group) string {
	id := g.log.Leader().ID
	if all, _, _ := h.members(); id == "" && len(all) > 0 {
		id = all[mathrand.N(len(all))].ID
	}
	if id == "" || id == h.who.ID {
		return ""
	}
	v, done := h.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Addr
}
