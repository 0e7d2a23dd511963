package residency

import (
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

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

// PurgeChanges returns what a node's request adds to the records.
func PurgeChanges(v kv.View, node system.NodeName, r wire.PurgeRequest) (changes []system.ResidencyChange) {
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

// PurgeOrders returns the namespaces that a node's spoke is barred from, and has had or is granted.
func PurgeOrders(v kv.View, node system.NodeName) (orders []wire.PurgeOrder) {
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

// PurgedFiles returns the files of a namespace that are held for a barred node which has no journal any more, or was written off.
func (g *Guard) PurgedFiles(info *namespace.Info, state hub.State) (inos []fabric.Ino) {
	sys, doneSys := g.deps.System.Local()
	defer doneSys()
	if _, ok := system.GetRule(sys, info.Name); !ok {
		return nil
	}
	v, done := state.View()
	defer done()
	for d := range namespace.DirtyMarks(v) {
		if !d.Held {
			continue
		}
		node := ParseNodeName(d.Node)
		holder, _ := system.GetHolder(sys, info.ID, node)
		if p, _ := system.GetPlacement(sys, info.ID, node.Spoke); p.Barred != 0 && holder.Settled() {
			inos = append(inos, d.Ino)
		}
	}
	return inos
}
