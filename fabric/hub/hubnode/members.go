package hubnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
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
	system     *systemgroup.Group
	namespaces *serving.Set

	self  nodeIdentity
	peers *peers // nil: the hub has one node
}

// asMember returns this node's record for the system group.
func (ms *membership) asMember() system.Member {
	return system.Member{
		ID: ms.self.ID, Name: ms.cfg.Name, Addr: ms.peers.spokeAddr, Cluster: ms.peers.addr, Speaks: systemgroup.MemberVersions(&ms.cfg),
	}
}

func voter(m system.Member) consensus.Voter { return consensus.Voter{ID: m.ID, Addr: m.Cluster} }

// members reads the hub's nodes from this node's replica.
func (ms *membership) members() (all []system.Member, self system.Member, known bool) {
	v, done := ms.system.State.View()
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
	job := h.jobs.Track(quickJob("register this node and open namespaces"))
	defer job.Forget()
	rebalance := time.Now()
	for {
		all, self, known := h.cluster.members()
		if err := h.system.CheckVersion(ctx, h.cfg.Name, systemgroup.MemberVersions(&h.cfg)); errors.Is(err, fabric.Unsupported) {
			return err
		}
		switch {
		case self.Removed || known && h.system.Log.Removed(ctx):
			return fmt.Errorf("node %s was removed from the hub; to join again, use an empty data directory", h.cfg.Name)
		case !known && !h.cluster.self.Joined || known && self != h.cluster.asMember():
			job.Attempt(ctx, func(ctx context.Context) error {
				me := h.cluster.asMember()
				_, err := h.system.Change(ctx, "set member", system.Command{SetMember: &me})
				return err
			})
		case known:
			job.Attempt(ctx, func(ctx context.Context) error {
				if err := h.opener.serveAll(ctx); !h.AwaitsOldNode() { // which has a finding of its own
					return err
				}
				return nil
			})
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

// reconcileMembers makes at most one membership change in each group that this node leads.
func (ms *membership) reconcileMembers(ctx context.Context, all []system.Member, rebalance bool) {
	want := make([]consensus.Voter, len(all))
	for i, m := range all {
		want[i] = voter(m)
	}
	for name, g := range ms.groups() {
		if _, ours, _ := g.Log.Leading(); !ours {
			continue
		}
		done, err := g.Log.Settle(ctx, want)
		if err != nil {
			ms.slog.Debug("membership change failed", "group", name, "err", err)
			continue
		}
		if best := preferred(name, all); done && rebalance && best.ID != ms.self.ID {
			if err := g.Gate.IfIdle(func() error { return g.Log.Hand(ctx, voter(best)) }); err != nil {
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

// leaderAddr returns the address at which spokes reach a group's leader, or "" if this node leads. A node that knows no
// leader may be partitioned from it, so it picks a node at random.
func (ms *membership) leaderAddr(g *raftgroup.Group) string {
	id := g.Log.Leader().ID
	if all, _, _ := ms.members(); id == "" && len(all) > 0 {
		id = all[int(ms.deps.RandomBytes("redirect", 1)[0])%len(all)].ID
	}
	if id == "" || id == ms.self.ID {
		return ""
	}
	v, done := ms.system.State.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Addr
}

// initialVoters returns the voters with which this node may bootstrap a group: the agreed ones if it is among them, or
// itself if it founded the hub. Otherwise it returns none.
func (ms *membership) initialVoters(agreed []system.Member) (first []consensus.Voter) {
	if len(agreed) == 0 && !ms.self.Joined {
		addr := consensus.Alone().Addr().String()
		if ms.peers != nil {
			addr = ms.peers.addr
		}
		return []consensus.Voter{{ID: ms.self.ID, Addr: addr}}
	}
	mine := false
	for _, m := range agreed {
		mine = mine || m.ID == ms.self.ID
		first = append(first, voter(m))
	}
	if !mine {
		return nil
	}
	return first
}

// groups returns this node's groups by name.
func (ms *membership) groups() map[string]*raftgroup.Group {
	all := map[string]*raftgroup.Group{"system": ms.system.Group}
	for _, s := range ms.namespaces.All() {
		all["ns-"+s.Info.Name] = s.Group
	}
	return all
}
