package hubnode

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// probeEvery is how often a hub node tests its connection to each other node, and probeTimeout bounds a test.
	probeEvery   = 2 * time.Second
	probeTimeout = 3 * time.Second
	// downAfter is how long a node, or a group's leader, must be missing before that is reported.
	downAfter = 5 * time.Second
)

// contact is what a hub node knows about reaching another one.
type contact struct {
	lastSeen time.Time // zero if it has not answered since this node started
	failing  time.Time // when the current run of failed probes began; zero if the last one succeeded
	err      error
	down     bool
}

// after returns the contact after one more probe.
func (c contact) after(now time.Time, err error) contact {
	if err == nil {
		return contact{lastSeen: now}
	}
	c.err = err
	c.failing = cmp.Or(c.failing, now)
	c.down = now.Sub(c.failing) >= downAfter
	return c
}

// contacts holds a contact for each cluster address.
type contacts struct {
	mu     sync.Mutex // guards byAddr
	byAddr map[string]contact
}

func (c *contacts) get(addr string) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byAddr[addr]
}

func (c *contacts) record(addr string, err error) (before, now contact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before = c.byAddr[addr]
	c.byAddr[addr] = before.after(time.Now(), err)
	return before, c.byAddr[addr]
}

// watchPeers probes the other nodes until ctx ends. It logs when one goes down or comes back, and when the hub
// loses or regains its leader.
func (ms *membership) watchPeers(ctx context.Context) error {
	var leader contact
	for {
		var probes sync.WaitGroup
		for _, m := range ms.knownNodes() {
			if m.ID != ms.self.ID {
				probes.Go(func() { ms.probe(ctx, m) })
			}
			probes.Go(func() { ms.watchJoin(ctx, m) })
		}
		probes.Wait()
		var err error
		if ms.system.Log.Leader().ID == "" {
			err = fabric.Unavailable
		}
		was := leader.down
		if leader = leader.after(time.Now(), err); leader.down && !was {
			ms.slog.Error("the hub has no leader; waiting for a majority of its nodes")
		} else if was && !leader.down {
			ms.slog.Info("the hub has a leader again")
		}
		if !retry.Sleep(ctx, probeEvery) {
			return nil
		}
	}
}

// probe makes a TLS handshake, which a frozen process fails although its kernel accepts the connection.
func (ms *membership) probe(ctx context.Context, m system.Member) {
	bounded, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := ms.peers.dial(bounded, m.Cluster)
	if err == nil {
		conn.Close()
	}
	if ctx.Err() != nil {
		return
	}
	if before, now := ms.peers.contacts.record(m.Cluster, err); now.down && !before.down {
		ms.slog.Error("hub node is down", "node", m.Name, "addr", m.Cluster, "err", err)
	} else if before.down && !now.down {
		ms.slog.Info("hub node is back", "node", m.Name)
	}
}

// idSuffix matches what newID adds to a node's name.
var idSuffix = regexp.MustCompile(`-[0-9a-f]{12}$`)

// knownNodes lists the hub's nodes without asking any other node. After a crash the state may lack members until
// there is a leader again, so the voters in the Raft log are added.
func (ms *membership) knownNodes() []system.Member {
	all, _, _ := ms.members()
	if ms.peers == nil || ms.system.Log.Leader().ID != "" {
		return all
	}
	voters, _ := ms.system.Log.Voters()
	for _, v := range voters {
		if !slices.ContainsFunc(all, func(m system.Member) bool { return m.ID == v.ID }) {
			all = append(all, system.Member{ID: v.ID, Name: idSuffix.ReplaceAllString(v.ID, ""), Cluster: v.Addr})
		}
	}
	return all
}

// describeMembers returns the hub's nodes as this one sees them.
func (ms *membership) describeMembers() []admin.Member {
	groups := ms.groups()
	out := []admin.Member{}
	for _, m := range ms.knownNodes() {
		d := admin.Member{Name: m.Name, Addr: m.Addr, Cluster: m.Cluster, State: admin.MemberUp}
		for _, name := range slices.Sorted(maps.Keys(groups)) {
			if groups[name].Log.Leader().ID == m.ID {
				d.Leads = append(d.Leads, name)
			}
			if !groups[name].HasVoter(m.ID) {
				d.State = admin.MemberJoining
			}
		}
		if d.State == admin.MemberJoining && ms.peers != nil {
			d.Join = ms.peers.joins.describe(m.ID, time.Now())
		}
		if m.ID != ms.self.ID {
			var c contact
			if ms.peers != nil {
				c = ms.peers.contacts.get(m.Cluster)
			}
			if d.LastSeen = c.lastSeen; c.down {
				d.State = admin.MemberDown
				d.Error = c.err.Error()
			} else if c.lastSeen.IsZero() || c.err != nil {
				d.State = admin.MemberUnknown
			}
		}
		out = append(out, d)
	}
	return out
}

// problems describes what keeps the hub from working, or from surviving another failure.
func (ms *membership) problems(members []admin.Member) (all []string) {
	reachable := 0
	for _, m := range members {
		switch m.State {
		case admin.MemberDown:
			seen := "not seen since this node started"
			if !m.LastSeen.IsZero() {
				seen = fmt.Sprintf("last seen %v ago", time.Since(m.LastSeen).Round(time.Second))
			}
			all = append(all, fmt.Sprintf("hub node %s is down (%s): %s", m.Name, seen, m.Error))
		case admin.MemberUp, admin.MemberJoining:
			reachable++
		}
	}
	var leaderless []string
	for name, g := range ms.groups() {
		if g.Log.Leader().ID == "" {
			leaderless = append(leaderless, name)
		}
	}
	if slices.Sort(leaderless); len(leaderless) > 0 {
		all = append(all, fmt.Sprintf("no leader for %s: changes need a majority of the hub's nodes, and %d of %d are reachable",
			strings.Join(leaderless, ", "), max(reachable, 1), max(len(members), 1)))
	}
	return all
}

// describeGroups returns the Raft groups as this node sees them.
func (ms *membership) describeGroups() (all []admin.Group) {
	groups := ms.groups()
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		d := admin.Group{Name: name}
		d.Term, d.Leading, _ = g.Log.Leading()
		if id := g.Log.Leader().ID; id != "" {
			d.Leader = cmp.Or(ms.system.NameOf(id), id)
		}
		voters, _ := g.Log.Voters()
		d.Voters = len(voters)
		d.Applied = g.State.Applied()
		all = append(all, d)
	}
	return all
}

// diskWaits describes the writes of Raft logs that have taken over a second.
func (ms *membership) diskWaits() []admin.Waiting {
	w := admin.Waiting{For: "the disk with the hub's metadata"}
	for _, g := range ms.groups() {
		if log, ok := g.Log.(raftLog); ok && log.DiskWait() > time.Second {
			w.Count++
			w.Longest = max(w.Longest, log.DiskWait())
		}
	}
	if w.Count == 0 {
		return nil
	}
	w.Stalled = w.Longest
	return []admin.Waiting{w}
}
