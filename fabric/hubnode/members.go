package hubnode

import (
	"context"
	"errors"
	"fmt"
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

// membership is this node's place among the hub's nodes: its identity, its connections to the others, and the voters of its
// groups. self and peers are set before the first group opens, and never change.
type membership struct {
	*env
	system     *systemGroup
	namespaces *servedSet

	self  nodeIdentity
	peers *peers // nil: the hub has one node
}

// asMember returns this node's record for the system group.
func (ms *membership) asMember() system.Member {
	return system.Member{ID: ms.self.ID, Name: ms.cfg.Name, Addr: ms.peers.spokeAddr, Cluster: ms.peers.addr, Speaks: ms.cfg.Versions()}
}

func voter(m system.Member) consensus.Voter { return consensus.Voter{ID: m.ID, Addr: m.Cluster} }

// members reads the hub's nodes from this node's replica.
func (ms *membership) members() (all []system.Member, self system.Member, known bool) {
	v, done := ms.system.state.View()
	defer done()
	for m := range system.Members(v) {
		all = append(all, m)
	}
	self, known = system.GetMember(v, ms.self.ID)
	return all, self, known
}

// reconcileLoop keeps this node in line with the system group, until ctx ends or the node is removed.
func (h *Hub) reconcileLoop(ctx context.Context) error {
	t := time.NewTicker(reconcileEvery)
	defer t.Stop()
	rebalance := time.Now()
	for {
		all, self, known := h.cluster.members()
		if err := h.system.checkVersion(ctx, h.cfg.Name, h.cfg.Versions()); errors.Is(err, fabric.Unsupported) {
			return err
		}
		switch {
		case self.Removed || known && h.system.log.Removed(ctx):
			return fmt.Errorf("node %s was removed from the hub; to join again, use an empty data directory", h.cfg.Name)
		case !known && !h.cluster.self.Joined || known && self != h.cluster.asMember():
			h.attempt(ctx, "register this node", func(ctx context.Context) error {
				me := h.cluster.asMember()
				_, err := h.system.change(ctx, "set member", system.Command{SetMember: &me})
				return err
			})
		case known:
			h.attempt(ctx, "open namespaces", h.opener.serveAll)
			h.attempt(ctx, "create a namespace's root", func(ctx context.Context) error { return h.namespaces.initRoots(ctx, h.now()) })
			now := time.Now()
			due := now.Sub(rebalance) >= rebalanceEvery
			if due {
				rebalance = now
			}
			h.cluster.reconcileMembers(ctx, all, due)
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
func (set *servedSet) initRoots(ctx context.Context, now fabric.Time) error {
	var errs []error
	for _, s := range set.all() {
		if _, ours, _ := s.group.log.Leading(); ours && !s.hasRoot() {
			errs = append(errs, s.initRoot(ctx, now))
		}
	}
	return errors.Join(errs...)
}

// attempt runs one try of a periodic task, and logs a failure.
func (e *env) attempt(ctx context.Context, what string, do func(ctx context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := do(ctx); err != nil && ctx.Err() == nil {
		e.slog.Warn("cannot "+what+"; will retry", "err", err)
	}
}

// reconcileMembers makes at most one membership change in each group that this node leads.
func (ms *membership) reconcileMembers(ctx context.Context, all []system.Member, rebalance bool) {
	want := make([]consensus.Voter, len(all))
	for i, m := range all {
		want[i] = voter(m)
	}
	for name, g := range ms.groups() {
		if _, ours, _ := g.log.Leading(); !ours {
			continue
		}
		done, err := g.log.Settle(ctx, want)
		if err != nil {
			ms.slog.Debug("membership change failed", "group", name, "err", err)
			continue
		}
		if best := preferred(name, all); done && rebalance && best.ID != ms.self.ID {
			if err := g.log.Hand(ctx, voter(best)); err != nil {
				ms.slog.Debug("leadership transfer failed", "group", name, "err", err)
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
func (ms *membership) nameOf(id string) string {
	if id == ms.self.ID {
		return ms.cfg.Name
	}
	v, done := ms.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Name
}

// clusterAdmin administers the hub's nodes, and the settings of the hub as a whole.
type clusterAdmin struct {
	adminBase
	commit  committer
	cluster *membership
}

// Members implements ops.Node. Without a leader it answers from what this node knows.
func (a clusterAdmin) Members(ctx context.Context) ([]admin.Member, error) {
	if err := a.onlyHub("list the hub's nodes"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_ = a.system.sync(ctx)
	return a.cluster.describeMembers(), nil
}

// HubToken implements ops.Node.
func (a admissionAdmin) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	if err := a.onlyHub("hub token"); err != nil {
		return "", err
	}
	if a.cluster.peers == nil {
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
func (a clusterAdmin) RemoveMember(ctx context.Context, name string) error {
	return a.commit.set(ctx, "remove node "+name, system.Command{RemoveMember: name})
}

// leaderAddr returns the address at which spokes reach a group's leader, or "" if this node leads. A node that knows no
// leader may be partitioned from it, so it picks a node at random.
func (ms *membership) leaderAddr(g *group) string {
	id := g.log.Leader().ID
	if all, _, _ := ms.members(); id == "" && len(all) > 0 {
		id = all[int(ms.deps.RandomBytes("redirect", 1)[0])%len(all)].ID
	}
	if id == "" || id == ms.self.ID {
		return ""
	}
	v, done := ms.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Addr
}
