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

// This file keeps a hub's nodes together. Which nodes there are is a matter of the system group; each
// node looks there twice a second, serves the namespaces that it finds, and makes the members of the
// groups that it leads those that are wanted. Every step may be made again, by whichever node leads then.

// tendEvery is how soon a node sees what the system group has decided.
const tendEvery = 500 * time.Millisecond

// spreadEvery is how often a node that leads a group gives it to the one that should, if that one can.
const spreadEvery = 10 * time.Second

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
			errs = append(errs, s.begin(ctx, h.now()))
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
func (a Admin) Members(ctx context.Context) ([]admin.Member, error) {
	if err := a.onlyHub("list the hub's nodes"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_ = a.hub.system.sync(ctx)
	return a.hub.describeMembers(), nil
}

// HubToken implements admin.Node.
func (a Admin) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	if err := a.onlyHub("hub token"); err != nil {
		return "", err
	}
	if a.hub.peers == nil {
		return "", &fabric.Error{Op: "hub token", Code: fabric.Unsupported, Err: errors.New("set hub.cluster in this node's configuration first, so that others can reach it")}
	}
	if ttl <= 0 || ttl > maxTokenTime {
		return "", &fabric.Error{Op: "hub token", Code: fabric.Invalid, Err: fmt.Errorf("it can be good for %v at most", maxTokenTime)}
	}
	return a.token(ctx, system.HubRole, ttl, 1)
}

// RemoveMember implements admin.Node.
func (a Admin) RemoveMember(ctx context.Context, name string) error {
	return a.set(ctx, "remove node "+name, system.Command{RemoveMember: name})
}

// leads is where spokes reach the node that leads a group; "" if that is this one. A node that knows of no
// leader may be cut off from one, and names any other.
func (h *Hub) leads(g *group) string {
	id := g.log.Leader().ID
	if all, _, _ := h.members(); id == "" && len(all) > 0 {
		id = all[int(h.deps.RandomBytes("redirect", 1)[0])%len(all)].ID
	}
	if id == "" || id == h.who.ID {
		return ""
	}
	v, done := h.system.state.View()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Addr
}
