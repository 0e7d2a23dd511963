package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// DiskKey implements wire.Disks. The decision goes through the log, so that a lagging hub node cannot miss a revocation.
func (g rpcHandler) DiskKey(ctx context.Context, p identity.Peer, r wire.DiskKeyRequest) ([]byte, error) {
	if len(r.Salt) != 32 {
		return nil, &fabric.Error{Op: "disk key", Code: fabric.Invalid, Err: errors.New("the salt must have 32 bytes")}
	}
	if !g.h.system.admitted(p.Spoke) { // before the cluster version is raised for it
		if err := g.h.system.sync(ctx); err != nil {
			return nil, g.redirect(g.h.system.group, err)
		} else if !g.h.system.admitted(p.Spoke) {
			return nil, &fabric.Error{Op: "spoke " + p.Spoke, Code: fabric.Denied, Err: errors.New("it is revoked or unknown")}
		}
	}
	issue := &system.KeyIssue{NodeName: nodeName(p), Decrypting: r.Decrypting}
	if err := g.h.residency.record(ctx, "hand out a disk key", system.ResidencyChange{IssueKey: issue}); err != nil {
		return nil, g.redirect(g.h.system.group, err)
	}
	g.h.slog.Info("handing out a disk key", "node", p.SessionName())
	return g.h.ca.DiskKey(p, r.Salt)
}

// recordRevokedKeys tells restores which nodes a spoke's revocation has hit: not those that join after its readmission.
func (rl *restoreLog) recordRevokedKeys(ctx context.Context, spoke string) error {
	if rl.system.clusterVersion() < fabric.VersionGovernance {
		return nil
	}
	return rl.recordAccessChange(ctx, system.Command{
		Wall: rl.now(), Residency: &system.ResidencyChange{RevokeNode: &system.NodeName{Spoke: spoke}},
	})
}

// SpokeNodes implements ops.Node.
func (a residencyAdmin) SpokeNodes(ctx context.Context) ([]admin.SpokeNode, error) {
	all, err := list(ctx, a.adminBase, "list spoke nodes", system.SpokeNodes)
	out := make([]admin.SpokeNode, len(all))
	for i, n := range all {
		out[i] = admin.SpokeNode{Spoke: n.Spoke, Node: n.Node, Encrypted: n.Encrypted,
			KeysIssued: n.Keys, LastKey: timeOf(n.LastKey), Revoked: timeOf(n.Revoked)}
	}
	return out, err
}

// RevokeNode implements ops.Node. It refuses an unknown name, because a typing error must not look like
// a revocation.
func (a residencyAdmin) RevokeNode(ctx context.Context, name string) error {
	op, node := fmt.Sprintf("revoke node %.140q", name), parseNodeName(name)
	v, done, err := a.view(ctx, op)
	if err != nil {
		return err
	}
	_, known := system.GetSpokeNode(v, node)
	for n := range system.Namespaces(v) {
		_, holds := system.GetHolder(v, n.Info.ID, node)
		known = known || holds
	}
	if done(); !known && !a.hasSeenNode(name) {
		return &fabric.Error{
			Op: op, Code: fabric.NotExist,
			Err: errors.New("the hub has no record of it; see 'spokefs spoke nodes', or revoke the whole spoke"),
		}
	}
	return a.commit.changeResidency(ctx, op, system.ResidencyChange{RevokeNode: &node})
}

// hasSeenNode reports whether a spoke node has connected to this hub node, or has a session or held files. Below
// fabric.VersionGovernance, these are the only records of a node.
func (a residencyAdmin) hasSeenNode(name string) bool {
	return a.nodeLinks.tunnels.hasSeen(name) || slices.ContainsFunc(a.namespaces.all(), func(n *served) bool {
		if slices.ContainsFunc(a.system.remoteSessions(n), func(s namespace.Session) bool { return s.Node == name }) {
			return true
		}
		v, done := n.group.state.View()
		defer done()
		for mark := range namespace.DirtyMarks(v) {
			if mark.Node == name && namespace.SpokeOf(name) != system.HomeSpoke {
				return true
			}
		}
		return false
	})
}
