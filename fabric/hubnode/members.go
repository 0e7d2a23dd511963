package hubnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/system"
)

// The system group decides which nodes the hub has. Each node reads it periodically, serves the namespaces that it
// lists, and adjusts the voters of the groups that the node leads. Every action is idempotent, so a new leader can take
// over at any point.

// reconcileEvery is how often a node acts on the system group's state.
const reconcileEvery = 500 * time.Millisecond

// rebalanceEvery is how often a leader tries to transfer a group to its preferred node.
const rebalanceEvery = 10 * time.Second

// asMember returns this node's record for the system group.
func (h *Hub) asMember() system.Member {
	return system.Member{ID: h.self.ID, Name: h.cfg.Name, Addr: h.peers.spokeAddr, Cluster: h.peers.addr, Speaks: h.cfg.Versions()}
}

func voter(m system.Member) consensus.Voter { return consensus.Voter{ID: m.ID, Addr: m.Cluster} }

// members reads the hub's nodes from this node's replica.
func (h *Hub) members() (all []system.Member, self system.Member, known bool) {
	v, done := h.system.state.View()
	defer done()
	for m := range system.Members(v) {
		all = append(all, m)
	}
	self, known = system.GetMember(v, h.self.ID)
	return all, self, known
}

// reconcileLoop keeps this node in line with the system group, until ctx ends or the node is removed.
func (h *Hub) reconcileLoop(ctx context.Context) error {
	t := time.NewTicker(reconcileEvery)
	defer t.Stop()
	rebalance := time.Now()
	for {
		all, self, known := h.members()
		if err := h.checkVersion(ctx, h.cfg.Name, h.cfg.Versions()); errors.Is(err, fabric.Unsupported) {
			return err
		}
		switch {
		case self.Removed || known && h.system.log.Removed(ctx):
			return fmt.Errorf("node %s was removed from the hub; to join again, use an empty data directory", h.cfg.Name)
		case !known && !h.self.Joined || known && self != h.asMember():
			h.attempt(ctx, "register this node", func(ctx context.Context) error {
				me := h.asMember()
				_, err := h.change(ctx, "set member", system.Command{SetMember: &me})
				return err
			})
		case known:
			h.attempt(ctx, "open namespaces", h.serveAll)
			h.attempt(ctx, "create a namespace's root", h.initRoots)
			now := time.Now()
			due := now.Sub(rebalance) >= rebalanceEvery
			if due {
				rebalance = now
			}
			h.reconcileMembers(ctx, all, due)
			h.colocated.setMembers(all)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// initRoots creates the root directory of each namespace whose creator died before doing so.
func (h *Hub) initRoots(ctx context.Context) error {
	h.mu.Lock()
	all := slices.Collect(maps.Values(h.served))
	h.mu.Unlock()
	var errs []error
	for _, s := range all {
		if _, ours, _ := s.group.log.Leading(); ours && !s.hasRoot() {
			errs = append(errs, s.initRoot(ctx, h.now()))
		}
	}
	return errors.Join(errs...)
}

// attempt runs one try of a periodic task, and logs a failure.
func (h *Hub) attempt(ctx context.Context, what string, do func(ctx context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := do(ctx); err != nil && ctx.Err() == nil {
		h.slog.Warn("cannot "+what+"; will retry", "err", err)
	}
}

// reconcileMembers makes at most one membership change in each group that this node leads.
func (h *Hub) reconcileMembers(ctx context.Context, all []system.Member, rebalance bool) {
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
			h.slog.Debug("membership change failed", "group", name, "err", err)
			continue
		}
		if best := preferred(name, all); done && rebalance && best.ID != h.self.ID {
			if err := g.log.Hand(ctx, voter(best)); err != nil {
				h.slog.Debug("leadership transfer failed", "group", name, "err", err)
			}
		}
	}
}

// preferred returns the node that should lead a group. Rendezvous hashing spreads the groups over the nodes, and gives
// every node the same answer.
func preferred(group string, all []system.Member) (best system.Member) {
	var top uint64
	for _, m := range all {
		if s := xxh3.HashString(group + "\x00" + m.ID); best.ID == "" || s > top {
			best, top = m, s
		}
	}
	return best
}

// nameOf returns the name of the hub node with that ID.
func (h *Hub) nameOf(id string) string {
	if id == h.self.ID {
		return h.cfg.Name
	}
	v, done := h.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Name
}

// Members implements ops.Node. Without a leader it answers from what this node knows.
func (a Admin) Members(ctx context.Context) ([]admin.Member, error) {
	if err := a.onlyHub("list the hub's nodes"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_ = a.hub.system.sync(ctx)
	return a.hub.describeMembers(), nil
}

// HubToken implements ops.Node.
func (a Admin) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	if err := a.onlyHub("hub token"); err != nil {
		return "", err
	}
	if a.hub.peers == nil {
		return "", &fabric.Error{
			Op: "hub token", Code: fabric.Unsupported, Err: errors.New("hub.cluster must be set at this node before others can join"),
		}
	}
	if ttl <= 0 || ttl > maxSingleUseTTL {
		return "", &fabric.Error{
			Op: "hub token", Code: fabric.Invalid, Err: fmt.Errorf("ttl must be positive and at most %v, got %v", maxSingleUseTTL, ttl),
		}
	}
	return a.token(ctx, system.HubRole, ttl, 1)
}

// RemoveMember implements ops.Node.
func (a Admin) RemoveMember(ctx context.Context, name string) error {
	return a.set(ctx, "remove node "+name, system.Command{RemoveMember: name})
}

// leaderAddr returns the address at which spokes reach a group's leader, or "" if this node leads. A node that knows no
// leader may be partitioned from it, so it picks a node at random.
func (h *Hub) leaderAddr(g *group) string {
	id := g.log.Leader().ID
	if all, _, _ := h.members(); id == "" && len(all) > 0 {
		id = all[int(h.deps.RandomBytes("redirect", 1)[0])%len(all)].ID
	}
	if id == "" || id == h.self.ID {
		return ""
	}
	v, done := h.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Addr
}
