// Package settings has the admin operations on what the system group says about the hub as a whole.
package settings

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/upgrade"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Admin administers namespaces, portals, tenants and the hub's nodes.
type Admin struct {
	hub  *adminop.Hub
	node *Node
}

// Node is what else an Admin needs of a hub node.
type Node struct {
	Life   context.Context // ends when the node closes
	Bucket storage.Bucket  // as stored
	Rules  residency.Admin
	Raiser *upgrade.Raiser
	// Create creates a namespace of which n has the name, the tenant and the allotment.
	Create  func(ctx context.Context, n system.Namespace, p chunk.Params) error
	Members func(context.Context) []admin.Member
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, node *Node) Admin { return Admin{hub, node} }

// Members implements ops.Node.
func (a Admin) Members(ctx context.Context) ([]admin.Member, error) {
	if err := a.hub.Only("list the hub's nodes"); err != nil {
		return nil, err
	}
	return a.node.Members(ctx), nil
}

// RemoveMember implements ops.Node.
func (a Admin) RemoveMember(ctx context.Context, name string) error {
	return a.hub.Set(ctx, "remove node "+name, system.Command{RemoveMember: name})
}

// EgressPrice implements ops.Node.
func (a Admin) EgressPrice(ctx context.Context) (admin.EgressPrice, error) {
	v, done, err := a.hub.View(ctx, "get the egress price")
	if err != nil {
		return admin.EgressPrice{}, err
	}
	defer done()
	return admin.EgressPrice(system.GetEgressPrice(v)), nil
}

// SetEgressPrice implements ops.Node.
func (a Admin) SetEgressPrice(ctx context.Context, p admin.EgressPrice) error {
	const op = "set the egress price"
	if err := a.hub.Only(op); err != nil {
		return err
	}
	_, err := a.hub.Change(ctx, op, system.Command{SetEgressPrice: new(system.EgressPrice(p))})
	return err
}

// Raise raises the cluster version to the highest that this node supports. That cannot be undone.
func (a Admin) Raise(ctx context.Context) error {
	if err := a.hub.Only("raise"); err != nil {
		return err
	}
	return a.node.Raiser.Raise(ctx)
}

// HoldVersion keeps the hub from raising its cluster version by itself.
func (a Admin) HoldVersion(ctx context.Context) error {
	if err := a.hub.Only("hold the cluster version"); err != nil {
		return err
	}
	return a.node.Raiser.Hold(ctx)
}

// Portals implements ops.Node.
func (a Admin) Portals(ctx context.Context) ([]system.Portal, error) {
	return adminop.List(ctx, a.hub, "list portals", system.Portals)
}

// SetPortal creates or replaces a portal. A portal of a snapshot becomes read-only.
func (a Admin) SetPortal(ctx context.Context, x system.Portal) error {
	if x.Name == system.NoPortal {
		return &fabric.Error{Op: "set portal", Code: fabric.Invalid, Err: fmt.Errorf("the name %s is reserved", x.Name)}
	}
	if err := a.bindSnapshot(ctx, &x); err != nil {
		return err
	}
	return a.hub.Set(ctx, "set portal", system.Command{SetPortal: &x})
}

// RemovePortal implements ops.Node.
func (a Admin) RemovePortal(ctx context.Context, name string) error {
	const op = "remove portal"
	listing := func(v kv.View) iter.Seq[string] { return slices.Values(system.Listing(v, name)) }
	lose, err := adminop.List(ctx, a.hub, op, listing)
	if err == nil {
		err = a.hub.Set(ctx, op, system.Command{RemovePortal: name})
	}
	if err == nil {
		notice.List(ctx, "these keys and users have lost the portal, and will not reach a new one of its name", lose)
	}
	return err
}

// bindSnapshot ties a portal to the snapshot that it names. A portal that comes with SnapshotTaken has been read back
// for a change of other options, and stays with the snapshot that it had.
func (a Admin) bindSnapshot(ctx context.Context, p *system.Portal) error {
	if p.Snapshot == "" {
		p.SnapshotRoot, p.SnapshotTaken = 0, 0
		return nil
	}
	p.ReadOnly = true
	portals, err := a.Portals(ctx)
	if err != nil {
		return err
	}
	for _, old := range portals {
		if old.Name == p.Name && old.Namespace == p.Namespace && old.Path == p.Path &&
			old.Snapshot == p.Snapshot && old.SnapshotTaken == p.SnapshotTaken {
			p.SnapshotRoot = old.SnapshotRoot
			return nil
		}
	}
	s, err := a.hub.Namespace(ctx, "set portal", p.Namespace)
	if err != nil {
		return err
	}
	v, done := s.State.View()
	defer done()
	return adminop.WithOp("portal "+p.Name, findSnapshotRoot(namespace.WithPast(v), p))
}

// findSnapshotRoot sets a portal's SnapshotRoot and SnapshotTaken.
func findSnapshotRoot(v kv.View, p *system.Portal) error {
	var snapshot namespace.Snapshot
	for s := range namespace.Snapshots(v) {
		if s.Name == p.Snapshot {
			snapshot = s
		}
	}
	if snapshot.Number == 0 {
		return fmt.Errorf("namespace %s has no snapshot %.80q: %w", p.Namespace, p.Snapshot, fabric.NotExist)
	}
	if p.SnapshotTaken != 0 && p.SnapshotTaken != snapshot.Taken {
		return fmt.Errorf("its snapshot %q was removed; name it again to show the new one: %w", p.Snapshot, fabric.Precondition)
	}
	dir, found := fabric.RootIno.In(snapshot.Number), true
	for names := fsutil.Split(p.Path); found && len(names) > 0; names = names[1:] {
		dir, _, found = namespace.GetDentry(v, dir, names[0])
	}
	if found { // a directory's SnapshotDir has only the snapshots that contain it
		_, _, found = namespace.GetDentry(v, dir.In(fabric.SnapshotNames), p.Snapshot)
	}
	if !found {
		return fmt.Errorf("snapshot %q of %s has no directory %s: %w", p.Snapshot, snapshot.Path, p.Path, fabric.NotExist)
	}
	p.SnapshotRoot = dir
	p.SnapshotTaken = snapshot.Taken
	return nil
}
