package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// This file enforces residency rules on the calls of spokes, and records where namespaces go.

var (
	_ wire.Guard = rpcHandler{}
	_ wire.Disks = rpcHandler{}
)

const (
	// maxVerdicts bounds the cache of verdicts.
	maxVerdicts = 1 << 16
	// historyTime is how long a spoke's call waits for the bucket to take a copy of a record.
	historyTime = 3 * time.Second
)

func nodeName(p identity.Peer) system.NodeName { return system.NodeName{Spoke: p.Spoke, Node: p.Node} }

func parseNodeName(name string) (n system.NodeName) {
	n.Spoke, n.Node, _ = strings.Cut(name, "/")
	return n
}

// verdicts caches the results of verdict for one index of the system group, since each message needs one.
type verdicts struct {
	mu    sync.Mutex // guards the fields below
	index uint64
	known map[system.Place]error
}

// Refuses implements wire.Guard.
func (g rpcHandler) Refuses(p identity.Peer, ns string) error {
	return g.h.residency.verdict(nodeName(p), ns)
}

// residencyGuard decides which spoke nodes may have a namespace. From fabric.VersionGovernance on, it records a node as a
// holder before the node gets a session.
type residencyGuard struct {
	*env
	system   *systemGroup
	restores *restoreLog

	verdicts verdicts
}

// verdict returns Denied if this node's replica says that a node is revoked, or barred from a namespace.
func (rg *residencyGuard) verdict(n system.NodeName, ns string) error {
	c := &rg.verdicts
	at := system.Place{Namespace: ns, NodeName: n}
	c.mu.Lock()
	defer c.mu.Unlock()
	if index := rg.system.state.Applied(); c.known == nil || index != c.index || len(c.known) >= maxVerdicts {
		c.index = index
		c.known = map[system.Place]error{}
	}
	err, ok := c.known[at]
	if !ok {
		v, done := rg.system.state.View()
		defer done()
		err = refuseRevoked(v, n)
		if s, joined := system.GetSpoke(v, n.Spoke); err == nil && joined && system.Barred(v, ns, &s) {
			err = &fabric.Error{Op: "namespace " + ns, Code: fabric.Denied, Err: wire.ErrBarred}
		}
		c.known[at] = err
	}
	return err
}

func refuseRevoked(v kv.View, name system.NodeName) error {
	if n, _ := system.GetSpokeNode(v, name); n.Revoked != 0 {
		return &fabric.Error{Op: "node " + name.String(), Code: fabric.Denied, Err: errors.New("it is revoked")}
	}
	return nil
}

// barred reports whether a spoke has had a namespace that it is now barred from.
func (rg *residencyGuard) barred(spoke, ns string) bool {
	v, done := rg.system.state.View()
	defer done()
	r, _ := system.GetRule(v, ns)
	p, _ := system.GetPlacement(v, r.ID, spoke)
	return p.Barred != 0
}

// purging reports whether the hub waits for a node to confirm the purge of a namespace that it has had.
func (rg *residencyGuard) purging(node system.NodeName, ns string) bool {
	v, done := rg.system.state.View()
	defer done()
	r, _ := system.GetRule(v, ns)
	s, _ := system.GetSpoke(v, node.Spoke)
	holder, known := system.GetHolder(v, r.ID, node)
	return known && holder.Purged == 0 && hasGrant(&s, ns) && system.Barred(v, ns, &s)
}

// barredAnywhere reports whether any rule bars a spoke.
func barredAnywhere(v kv.View, s *system.Spoke) bool {
	for r := range system.Rules(v) {
		if r.Rule.Bars(s.Labels) != "" {
			return true
		}
	}
	return false
}

// record commits a record that a spoke's call has caused. It also copies it to the bucket for restores, but the spoke does
// not depend on that.
func (rg *residencyGuard) record(ctx context.Context, op string, change system.ResidencyChange) error {
	c := system.Command{Wall: rg.now(), Residency: &change}
	if _, err := rg.system.change(ctx, op, c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTime)
	defer cancel()
	if err := rg.restores.recordAccessChange(ctx, c); err != nil {
		rg.slog.Warn("cannot copy a record to the bucket", "of", op, "err", err)
	}
	return nil
}

// recordHolder records that a node gets a namespace, unless that is known or the cluster version is too old for it.
func (rg *residencyGuard) recordHolder(ctx context.Context, n *served, node system.NodeName) error {
	v, done := rg.system.state.View()
	holder, known := system.GetHolder(v, n.info.ID, node)
	needed := system.Level(v) >= fabric.VersionGovernance && node.Spoke != system.HomeSpoke &&
		(!known || holder.Settled() || holder.Remains != system.Remains{})
	if done(); !needed {
		return nil
	}
	at := system.Place{Namespace: n.info.Name, ID: n.info.ID, NodeName: node}
	if err := rg.record(ctx, "record where a namespace goes", system.ResidencyChange{Hold: &at}); err != nil {
		return err
	}
	return rg.verdict(node, n.info.Name) // the rule may have come first
}

// recordSessions records the nodes whose sessions are older than the records.
func (rg *residencyGuard) recordSessions(ctx context.Context, n *served) error {
	if rg.system.clusterVersion() < fabric.VersionGovernance {
		return nil
	}
	for _, s := range rg.system.remoteSessions(n) {
		v, done := rg.system.state.View()
		_, known := system.GetHolder(v, n.info.ID, parseNodeName(s.Node))
		if done(); known {
			continue
		}
		if err := rg.recordHolder(ctx, n, parseNodeName(s.Node)); err != nil && fabric.CodeOf(err) != fabric.Denied {
			return err
		}
	}
	return nil
}

// releasePurged releases the files that are held for a barred node which has no journal any more, or was written off.
func (rg *residencyGuard) releasePurged(ctx context.Context, n *served) error {
	sys, doneSys := rg.system.state.View()
	if _, ok := system.GetRule(sys, n.info.Name); !ok {
		doneSys()
		return nil
	}
	var inos []fabric.Ino
	v, done := n.group.state.View()
	for d := range namespace.DirtyMarks(v) {
		if !d.Held {
			continue
		}
		node := parseNodeName(d.Node)
		holder, _ := system.GetHolder(sys, n.info.ID, node)
		if p, _ := system.GetPlacement(sys, n.info.ID, node.Spoke); p.Barred != 0 && holder.Settled() {
			inos = append(inos, d.Ino)
		}
	}
	done()
	doneSys()
	return n.engine.AcceptLoss(ctx, inos)
}

// Purges implements wire.Disks. It answers revoked spokes too, and names only namespaces that the spoke knows of.
func (g rpcHandler) Purges(ctx context.Context, p identity.Peer, r wire.PurgeRequest) ([]wire.PurgeOrder, error) {
	v, done, err := g.h.system.view(ctx)
	if err != nil {
		return nil, g.redirect(g.h.system.group, err)
	}
	changes := purgeChanges(v, nodeName(p), r)
	done()
	for _, c := range changes {
		if err := g.h.residency.record(ctx, "record a purge", c); err != nil {
			return nil, g.redirect(g.h.system.group, err)
		}
		if c.Report != nil && c.Report.Remains == (system.Remains{}) {
			g.h.slog.Info("a node has confirmed a purge", "node", p.SessionName(),
				"namespace", c.Report.Namespace, "discarded_files", c.Report.Discarded)
		}
	}
	if v, done, err = g.h.system.view(ctx); err != nil {
		return nil, g.redirect(g.h.system.group, err)
	}
	defer done()
	return purgeOrders(v, nodeName(p)), nil
}

// rulesAgainst returns the rules that bar a spoke. None bars the hub's own.
func rulesAgainst(v kv.View, spoke string) (s system.Spoke, rules []system.NamespaceRule) {
	s, joined := system.GetSpoke(v, spoke)
	for r := range system.Rules(v) {
		if joined && r.Rule.Bars(s.Labels) != "" {
			rules = append(rules, r)
		}
	}
	return s, rules
}

// purgeChanges returns what a node's request adds to the records.
func purgeChanges(v kv.View, node system.NodeName, r wire.PurgeRequest) (changes []system.ResidencyChange) {
	_, rules := rulesAgainst(v, node.Spoke)
	for _, rule := range rules {
		at := system.Place{Namespace: rule.Namespace, ID: rule.ID, NodeName: node}
		holder, known := system.GetHolder(v, rule.ID, node)
		placement, _ := system.GetPlacement(v, rule.ID, node.Spoke)
		i := slices.IndexFunc(r.Reports, func(r wire.PurgeReport) bool { return r.Namespace == rule.Namespace })
		if i < 0 || placement.Barred == 0 || r.Reports[i].Barred != placement.Barred {
			if slices.Contains(r.Have, rule.Namespace) && (!known || holder.Settled()) {
				changes = append(changes, system.ResidencyChange{Hold: &at})
			}
			continue
		}
		said := r.Reports[i]
		remains := system.Remains{
			Files: said.Files, Bytes: said.Bytes,
			Problem: strings.ToValidUTF8(said.Problem[:min(len(said.Problem), system.MaxPurgeProblem)], ""),
		}
		if confirms := remains == (system.Remains{}); remains != holder.Remains || confirms && holder.Purged == 0 {
			changes = append(changes,
				system.ResidencyChange{Report: &system.PurgeReport{Place: at,
					Barred: said.Barred, Remains: remains, Discarded: said.Discarded}})
		}
	}
	return changes
}

// purgeOrders returns the namespaces that a node's spoke is barred from, and has had or is granted.
func purgeOrders(v kv.View, node system.NodeName) (orders []wire.PurgeOrder) {
	s, rules := rulesAgainst(v, node.Spoke)
	for _, rule := range rules {
		p, had := system.GetPlacement(v, rule.ID, node.Spoke)
		if !had && !hasGrant(&s, rule.Namespace) {
			continue
		}
		holder, known := system.GetHolder(v, rule.ID, node)
		o := wire.PurgeOrder{
			Namespace: rule.Namespace, Barred: p.Barred, Discard: p.Discard, Due: known && holder.Purged == 0 || !known && p.Incomplete,
		}
		for portal := range system.Portals(v) {
			if portal.Namespace == rule.Namespace && hasGrant(&s, rule.Namespace) {
				o.Portals = append(o.Portals, portal.Name)
			}
		}
		orders = append(orders, o)
	}
	return orders
}

// hasGrant reports whether a spoke has a grant for a namespace, barred or not.
func hasGrant(s *system.Spoke, ns string) bool {
	return !s.Revoked && slices.ContainsFunc(s.Grants, func(g system.Grant) bool { return g.Namespace == ns })
}

// fitResidency is fitToBackup for a change of residency.
func fitResidency(v kv.View, recorded system.Command) (c system.Command, name string) {
	exists := func(ns string, id uint64) bool {
		n, ok := system.GetNamespace(v, ns)
		return ok && n.Info.ID == id
	}
	due := func(at *system.Place) bool {
		p, _ := system.GetPlacement(v, at.ID, at.Spoke)
		_, known := system.GetHolder(v, at.ID, at.NodeName)
		return p.Barred != 0 && (at.Node == "" || known)
	}
	var fits bool
	switch r := recorded.Residency; {
	case r.SetLabels != nil:
		_, fits = system.GetSpoke(v, r.SetLabels.Spoke)
		name = "the labels of spoke " + r.SetLabels.Spoke
	case r.SetRule != nil:
		fits = exists(r.SetRule.Namespace, r.SetRule.ID)
		name = "the residency rule of " + r.SetRule.Namespace
	case r.Hold != nil:
		fits = exists(r.Hold.Namespace, r.Hold.ID)
		name = fmt.Sprintf("%s at %s", r.Hold.Namespace, r.Hold.NodeName)
	case r.Report != nil:
		fits = true
		name = fmt.Sprintf("%s at %s", r.Report.Namespace, r.Report.NodeName)
	case r.Discard != nil:
		fits = due(r.Discard)
		name = "a purge at " + r.Discard.Spoke
	case r.WriteOff != nil:
		fits = due(r.WriteOff)
		name = "a purge at " + r.WriteOff.Spoke
	case r.IssueKey != nil:
		s, ok := system.GetSpoke(v, r.IssueKey.Spoke)
		fits = ok && !s.Revoked && refuseRevoked(v, r.IssueKey.NodeName) == nil
		name = "the key of " + r.IssueKey.String()
	case r.RevokeNode != nil:
		fits = true
		name = "node " + r.RevokeNode.String()
	}
	if !fits {
		return c, ""
	}
	return recorded, name
}
