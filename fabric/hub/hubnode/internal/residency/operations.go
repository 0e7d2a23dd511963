package residency

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Admin administers residency rules, purges and the revocation of single nodes.
type Admin struct {
	hub  *adminop.Hub
	node *Node
}

// Node is what else an Admin needs of a hub node.
type Node struct {
	Guard *Guard
	// AskToPublish gives the nodes of some spokes a short time to publish their writes, and returns a warning for each that did not.
	AskToPublish func(context.Context, []admin.NamespaceAtSpoke) (warnings []string)
	HasConnected func(node string) bool // to this hub node
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, node *Node) Admin { return Admin{hub, node} }

// SetResidency replaces a namespace's rule, and returns the spokes that this bars or admits. The barred ones get a chance
// to publish their writes first.
func (a Admin) SetResidency(ctx context.Context, r admin.ResidencySetting) (e admin.ResidencyEffect, err error) {
	const op = "set the residency rule"
	if err := r.Rule.Check(); err != nil {
		return e, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return e, err
	}
	n, exists := system.GetNamespace(v, r.Namespace)
	_, had := system.GetRule(v, r.Namespace)
	e = EffectOfRule(v, &n, r.Rule)
	if done(); !exists {
		return admin.ResidencyEffect{}, &fabric.Error{Op: fmt.Sprintf("namespace %.80q", r.Namespace), Code: fabric.NotExist}
	}
	if why := r.Rule.Bars(a.hub.Config.Standby.Labels()); a.hub.Config.Standby.Enabled() && why != "" {
		e.Warnings = []string{fmt.Sprintf("the rule keeps %s from the standby, so a promotion loses it: %s", r.Namespace, why)}
	}
	if r.DryRun || !had && r.Rule.IsZero() { // removing nothing is no reason to raise the cluster version
		e.Applied = !r.DryRun
		return e, nil
	}
	return a.applyEffect(ctx, op, e,
		system.ResidencyChange{SetRule: &system.NamespaceRule{Namespace: r.Namespace, ID: n.Info.ID, Rule: r.Rule}})
}

// SetLabels replaces a spoke's labels. Its effect on the spoke is as in SetResidency.
func (a Admin) SetLabels(ctx context.Context, l admin.LabelSetting) (e admin.ResidencyEffect, err error) {
	const op = "set labels"
	if err := l.Labels.Check(); err != nil {
		return e, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return e, err
	}
	s, exists := system.GetSpoke(v, l.Spoke)
	e = EffectOfLabels(v, &s, l.Labels)
	if done(); !exists {
		return e, &fabric.Error{
			Op: fmt.Sprintf("spoke %.80q", l.Spoke), Code: fabric.NotExist,
			Err: errors.New("'spokefs spoke token' or 'spokefs spoke grant' creates it"),
		}
	}
	if l.DryRun {
		return e, nil
	}
	return a.applyEffect(ctx, op, e, system.ResidencyChange{SetLabels: &system.SpokeLabels{Spoke: l.Spoke, Labels: l.Labels}})
}

// applyEffect makes a change of labels or rules, after the nodes that it bars have had a chance to publish.
func (a Admin) applyEffect(
	ctx context.Context, op string, e admin.ResidencyEffect, c system.ResidencyChange,
) (admin.ResidencyEffect, error) {
	for _, b := range e.Barred {
		if n, err := a.hub.Namespaces.Get(b.Namespace); err == nil {
			if err := a.node.Guard.RecordSessions(ctx, &n.Info, a.hub.RemoteSessions(n.State)); err != nil {
				return e, err
			}
		}
	}
	e.Warnings = append(e.Warnings, a.node.AskToPublish(ctx, e.Barred)...)
	err := a.hub.Commit.ChangeResidency(ctx, op, c)
	e.Applied = err == nil
	return e, err
}

// DiscardWrites implements ops.Node.
func (a Admin) DiscardWrites(ctx context.Context, p admin.PurgeTarget) error {
	const op = "discard unpublished writes"
	if p.Node != "" {
		return &fabric.Error{
			Op: op, Code: fabric.Invalid,
			Err: errors.New("name a spoke and not a node, because its other nodes may have copies of the journal"),
		}
	}
	at, err := a.place(ctx, op, p)
	if err != nil {
		return err
	}
	return a.hub.Commit.ChangeResidency(ctx, op, system.ResidencyChange{Discard: &at})
}

// WriteOff implements ops.Node.
func (a Admin) WriteOff(ctx context.Context, p admin.PurgeTarget) error {
	const op = "write off"
	at, err := a.place(ctx, op, p)
	if err != nil {
		return err
	}
	return a.hub.Commit.ChangeResidency(ctx, op, system.ResidencyChange{WriteOff: &at})
}

// place finds the purge that a request names.
func (a Admin) place(ctx context.Context, op string, p admin.PurgeTarget) (system.Place, error) {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return system.Place{}, err
	}
	defer done()
	return FindPurge(v, op, p)
}

// Residency implements ops.Node.
func (a Admin) Residency(ctx context.Context, ns string) (r admin.Residency, err error) {
	v, done, err := a.hub.View(ctx, "show residency")
	if err != nil {
		return r, err
	}
	defer done()
	return Describe(v, ns)
}

// SpokeNodes implements ops.Node.
func (a Admin) SpokeNodes(ctx context.Context) ([]admin.SpokeNode, error) {
	all, err := adminop.List(ctx, a.hub, "list spoke nodes", system.SpokeNodes)
	out := make([]admin.SpokeNode, len(all))
	for i, n := range all {
		out[i] = admin.SpokeNode{Spoke: n.Spoke, Node: n.Node, Encrypted: n.Encrypted,
			KeysIssued: n.Keys, LastKey: adminop.TimeOf(n.LastKey), Revoked: adminop.TimeOf(n.Revoked)}
	}
	return out, err
}

// RevokeNode implements ops.Node. It refuses an unknown name, because a typing error must not look like
// a revocation.
func (a Admin) RevokeNode(ctx context.Context, name string) error {
	op := fmt.Sprintf("revoke node %.140q", name)
	node := ParseNodeName(name)
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return err
	}
	known := HasRecord(v, node)
	if done(); !known && !a.hasSeenNode(name) {
		return &fabric.Error{
			Op: op, Code: fabric.NotExist,
			Err: errors.New("the hub has no record of it; see 'spokefs spoke nodes', or revoke the whole spoke"),
		}
	}
	return a.hub.Commit.ChangeResidency(ctx, op, system.ResidencyChange{RevokeNode: &node})
}

// hasSeenNode reports whether a spoke node has connected to this hub node, or has a session or held files. For a node
// that is older than the residency records, these are the only traces.
func (a Admin) hasSeenNode(name string) bool {
	return a.node.HasConnected(name) || slices.ContainsFunc(a.hub.Namespaces.All(), func(n *serving.Namespace) bool {
		if slices.ContainsFunc(a.hub.RemoteSessions(n.State), func(s namespace.Session) bool { return s.Node == name }) {
			return true
		}
		v, done := n.State.View()
		defer done()
		for mark := range namespace.DirtyMarks(v) {
			if mark.Node == name && namespace.SpokeOf(name) != system.HomeSpoke {
				return true
			}
		}
		return false
	})
}
