package residency

import (
	"cmp"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// namespaceID returns the ID of a namespace, or of a removed one that had a rule.
func namespaceID(v kv.View, name string) (uint64, error) {
	n, _ := system.GetNamespace(v, name)
	r, _ := system.GetRule(v, name)
	if id := cmp.Or(n.Info.ID, r.ID); id != 0 {
		return id, nil
	}
	return 0, &fabric.Error{Op: fmt.Sprintf("namespace %.80q", name), Code: fabric.NotExist}
}

// EffectOfRule returns the spokes that a new rule for a namespace would bar or admit.
func EffectOfRule(v kv.View, n *system.Namespace, rule system.ResidencyRule) (e admin.ResidencyEffect) {
	old, _ := system.GetRule(v, n.Info.Name)
	for s := range system.Spokes(v) {
		addEffect(&e, v, n, &s, old.Rule.Bars(s.Labels), rule.Bars(s.Labels))
	}
	return e
}

// EffectOfLabels returns the namespaces from which new labels would bar a spoke, or to which they would admit it.
func EffectOfLabels(v kv.View, s *system.Spoke, labels system.Labels) (e admin.ResidencyEffect) {
	for n := range system.Namespaces(v) {
		r, _ := system.GetRule(v, n.Info.Name)
		addEffect(&e, v, &n, s, r.Rule.Bars(s.Labels), r.Rule.Bars(labels))
	}
	return e
}

// addEffect adds a spoke that is granted a namespace or has had it, if a change bars or admits it. was and will are the
// reasons to bar it before and after.
func addEffect(e *admin.ResidencyEffect, v kv.View, n *system.Namespace, s *system.Spoke, was, will string) {
	_, had := system.GetPlacement(v, n.Info.ID, s.Name)
	pair := admin.NamespaceAtSpoke{Namespace: n.Info.Name, Spoke: s.Name, Reason: will}
	switch granted := hasGrant(s, n.Info.Name); {
	case was == "" && will != "" && (had || granted):
		e.Barred = append(e.Barred, pair)
	case was != "" && will == "" && granted:
		e.Admitted = append(e.Admitted, pair)
	}
}

// FindPurge returns the place of the purge that an operation names. It fails unless that purge is due.
func FindPurge(v kv.View, op string, p admin.PurgeTarget) (at system.Place, err error) {
	at = system.Place{Namespace: p.Namespace, Spoke: p.Spoke, Node: p.Node}
	if at.ID, err = namespaceID(v, p.Namespace); err != nil {
		return at, err
	}
	if placement, _ := system.GetPlacement(v, at.ID, p.Spoke); placement.Barred == 0 {
		err = &fabric.Error{
			Op: op, Code: fabric.Precondition, Err: fmt.Errorf("no purge of namespace %s is due at spoke %.80q", p.Namespace, p.Spoke),
		}
	}
	return at, err
}

// HasRecord reports whether a node has a record of its own, or has had any namespace.
func HasRecord(v kv.View, node system.NodeName) bool {
	_, known := system.GetSpokeNode(v, node)
	for n := range system.Namespaces(v) {
		_, holds := system.GetHolder(v, n.Info.ID, node)
		known = known || holds
	}
	return known
}
