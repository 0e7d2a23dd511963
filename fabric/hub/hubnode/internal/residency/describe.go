package residency

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// Describe returns a namespace's rule, and the sites that have had the namespace or are granted it.
func Describe(v kv.View, ns string) (r admin.Residency, _ error) {
	id, err := namespaceID(v, ns)
	if err != nil {
		return r, err
	}
	rule, _ := system.GetRule(v, ns)
	r = admin.Residency{Namespace: ns, Rule: rule.Rule, RuleSet: adminop.TimeOf(rule.Since),
		RecordedSince: adminop.TimeOf(system.RecordedSince(v)), Sites: []admin.ResidencySite{}}
	for p := range system.Placements(v, id) {
		r.Sites = append(r.Sites, describeSite(v, ns, rule.Rule, &p))
	}
	for s := range system.Spokes(v) {
		if _, had := system.GetPlacement(v, id, s.Name); !had && hasGrant(&s, ns) {
			r.Sites = append(r.Sites, describeSite(v, ns, rule.Rule, &system.Placement{ID: id, Spoke: s.Name}))
		}
	}
	slices.SortFunc(r.Sites, func(a, b admin.ResidencySite) int { return cmp.Compare(a.Spoke, b.Spoke) })
	return r, nil
}

func describeSite(v kv.View, ns string, rule system.ResidencyRule, p *system.Placement) admin.ResidencySite {
	s, _ := system.GetSpoke(v, p.Spoke)
	site := admin.ResidencySite{
		Spoke: p.Spoke, Labels: s.Labels, Reason: rule.Bars(s.Labels), Granted: hasGrant(&s, ns), Nodes: []admin.ResidencyNode{},
		First: adminop.TimeOf(p.First), Barred: adminop.TimeOf(p.Barred), BeforeRecords: p.Incomplete, Discard: p.Discard,
	}
	for _, l := range p.Labels {
		site.LabelHistory = append(site.LabelHistory, admin.LabelsSince{Since: adminop.TimeOf(l.Since), Labels: l.Labels})
	}
	var last fabric.Time
	for h := range system.Holders(v, p.ID, p.Spoke) {
		record, _ := system.GetSpokeNode(v, h.NodeName)
		site.Nodes = append(site.Nodes, admin.ResidencyNode{
			Node: h.Node, State: nodeState(&h, p.Barred != 0), First: adminop.TimeOf(h.First),
			Purged: adminop.TimeOf(h.Purged), WrittenOff: adminop.TimeOf(h.WrittenOff),
			Encrypted: record.Encrypted, UnpublishedFiles: h.Files,
			UnpublishedBytes: h.Bytes, DiscardedFiles: h.Discarded, Problem: h.Problem,
		})
		last = max(last, h.Purged)
	}
	if site.State = siteState(&site, p); site.State == admin.ResidencyPurged {
		site.Purged = adminop.TimeOf(last)
	}
	return site
}

func nodeState(h *system.Holder, barred bool) string {
	switch {
	case h.Purged != 0:
		return admin.ResidencyPurged
	case h.WrittenOff != 0:
		return admin.ResidencyWrittenOff
	case !barred:
		return admin.ResidencyHolding
	case h.Files > 0:
		return admin.ResidencyUnpublished
	}
	return admin.ResidencyPurging
}

// siteState returns the state of a barred site's least advanced node.
func siteState(site *admin.ResidencySite, p *system.Placement) string {
	switch {
	case site.Reason == "":
		return admin.ResidencyAllowed
	case p.Barred == 0:
		return admin.ResidencyBarred
	case len(site.Nodes) == 0 && p.WrittenOff != 0:
		return admin.ResidencyWrittenOff
	case len(site.Nodes) == 0:
		return admin.ResidencyPurging
	}
	for _, state := range []string{admin.ResidencyUnpublished, admin.ResidencyPurging, admin.ResidencyWrittenOff} {
		if slices.ContainsFunc(site.Nodes, func(n admin.ResidencyNode) bool { return n.State == state }) {
			return state
		}
	}
	return admin.ResidencyPurged
}
