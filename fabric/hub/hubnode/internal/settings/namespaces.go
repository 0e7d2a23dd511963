package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/allotment"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage/chunk"
)

// CreateNamespace is CreateNamespaceWith with the defaults.
func (a Admin) CreateNamespace(ctx context.Context, name string) error {
	return a.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name})
}

// CreateNamespaceWith returns once the new namespace has its root and its quota, and the colocated spoke serves it.
func (a Admin) CreateNamespaceWith(ctx context.Context, n admin.NewNamespace) error {
	const op = "create namespace"
	if err := a.hub.Only(op); err != nil {
		return err
	}
	chunking, err := chunk.OfMean(n.ChunkSize)
	if err != nil {
		return &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	record := system.Namespace{Info: namespace.Info{Name: n.Name}, Tenant: cmp.Or(n.Tenant, admin.TenantOf(ctx)), Bytes: n.Bytes}
	if record.Tenant == "" && n.Bytes != 0 {
		return &fabric.Error{
			Op: op, Code: fabric.Invalid, Err: errors.New("only a tenant's namespace is created with a quota; set the quota afterwards"),
		}
	}
	if err := a.node.Create(ctx, record, chunking); err != nil {
		return err
	}
	return a.hub.Commit.Refresh(ctx)
}

// Namespaces lists all namespaces. Their usage and leaders are as this node's replicas have them.
func (a Admin) Namespaces(ctx context.Context) ([]admin.NamespaceInfo, error) {
	all, err := adminop.List(ctx, a.hub, "list namespaces", system.Namespaces)
	out := make([]admin.NamespaceInfo, len(all))
	for i, n := range all {
		out[i] = admin.NamespaceInfo{Name: n.Info.Name, ID: fmt.Sprintf("%016x", n.Info.ID), Prefix: hubbucket.PackPrefix(n.Info) + "/"}
		out[i].ChunkSize = int64(n.Info.Chunking.Mean)
		out[i].Tenant = n.Tenant
		if s, err := a.hub.Namespaces.Get(n.Info.Name); err == nil && s.Info.ID == n.Info.ID {
			v, done := s.State.View()
			out[i].Bytes, out[i].Files = namespace.Used(v)
			done()
			out[i].Leader = s.Leader()
		}
	}
	return out, err
}

// RemoveNamespace removes a namespace and, with r.Purge, its objects and the spokes' copies. Once the removal is committed,
// the rest continues even if ctx ends. The other hub nodes stop the namespace when they see the change.
func (a Admin) RemoveNamespace(ctx context.Context, r admin.NamespaceRemoval) (out admin.RemovedNamespace, err error) {
	op := "remove namespace " + r.Name
	if err := a.hub.Only(op); err != nil {
		return out, err
	}
	n, err := a.namespaceRecord(ctx, r.Name)
	if err != nil {
		return out, err
	}
	if err := a.checkNoFilesAreLost(ctx, op, r); err != nil {
		return out, err
	}
	barred := false
	if r.Purge {
		if barred, err = a.barAllSpokes(ctx, op, r); err != nil {
			return out, err
		}
	}
	c := system.Command{RemoveNamespace: &system.Removal{Name: r.Name, ID: n.Info.ID, Force: r.Force}}
	if _, err := a.hub.Change(ctx, op, c); err != nil {
		return out, err
	}
	ctx = notice.ToCallerOf(a.node.Life, ctx) // the removal has taken effect, so finish it even if the caller has gone
	out = admin.RemovedNamespace{Prefix: hubbucket.PackPrefix(n.Info) + "/", Purged: r.Purge}
	err = cmp.Or(a.hub.Namespaces.ServeAll(ctx), a.hub.Commit.Refresh(ctx))
	if err == nil && r.Purge { // a restore must not bring back a namespace whose content is gone
		err = a.hub.Commit.RecordForRestores(ctx, c)
	}
	if err == nil && barred {
		out.Purging, err = a.discardEverywhere(ctx, op, &n)
	}
	if err == nil {
		err = a.sweep(ctx, &out)
	}
	if err != nil {
		return out, fmt.Errorf("namespace %s was removed, but objects may remain under %s in the bucket: %w", r.Name, out.Prefix, err)
	}
	return out, nil
}

// emptyCheckTime is how long a removal waits to learn whether a namespace has files.
const emptyCheckTime = 10 * time.Second

// checkNoFilesAreLost fails with Precondition unless a namespace is known to be empty, or the removal names its files.
func (a Admin) checkNoFilesAreLost(ctx context.Context, op string, r admin.NamespaceRemoval) error {
	if r.WithFiles || r.Purge {
		return nil
	}
	v, done := a.hub.Local()
	portals := portalsOf(v, r.Name)
	done()
	if len(portals) > 0 && !r.Force { // the refusal that the system group would give comes first
		return &fabric.Error{Op: op, Code: fabric.NotEmpty, Err: fmt.Errorf(
			"it is exported by portals (%.200s); remove them first, or force the removal", strings.Join(portals, ", "))}
	}
	ctx, cancel := context.WithTimeout(ctx, emptyCheckTime)
	defer cancel()
	s, err := a.hub.Namespace(ctx, op, r.Name)
	if err != nil {
		return &fabric.Error{Op: op, Code: fabric.Precondition, Err: fmt.Errorf("it does not answer, and may have files: %v", err)}
	}
	v, done = s.State.View()
	defer done()
	if err := checkEmpty(v); err != nil {
		return &fabric.Error{Op: op, Code: fabric.Precondition, Err: err}
	}
	return nil
}

// checkEmpty says where a namespace has files.
func checkEmpty(v kv.View) error {
	hasEntries := func(dir fabric.Ino) bool {
		entries, _ := namespace.ListByName(namespace.WithPast(v), dir, "", 1)
		return len(entries) > 0
	}
	if hasEntries(fabric.RootIno) {
		return errors.New("it has files")
	}
	for _, s := range namespace.SnapshotsByAge(v) {
		if hasEntries(s.Root.In(s.Number)) {
			return fmt.Errorf("its snapshot %s has files", s.Name)
		}
	}
	return nil
}

func portalsOf(v kv.View, ns string) (names []string) {
	for p := range system.Portals(v) {
		if p.Namespace == ns {
			names = append(names, p.Name)
		}
	}
	return names
}

// namespaceRecord reads a namespace from the system group.
func (a Admin) namespaceRecord(ctx context.Context, name string) (system.Namespace, error) {
	v, done, err := a.hub.Synced(ctx)
	if err != nil {
		return system.Namespace{}, err
	}
	defer done()
	n, ok := system.GetNamespace(v, name)
	if !ok {
		return n, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
	}
	return n, nil
}

// purgeWorkers is how many objects of a removed namespace are deleted at once.
const purgeWorkers = 16

// sweep counts the objects of a removed namespace, and deletes them if it is to be purged.
func (a Admin) sweep(ctx context.Context, r *admin.RemovedNamespace) error {
	var deletes errgroup.Group // one refusal stops no other
	deletes.SetLimit(purgeWorkers)
	for o, err := range a.node.Bucket.List(ctx, r.Prefix, "") {
		if err != nil {
			return cmp.Or(deletes.Wait(), err)
		}
		r.Objects++
		r.Bytes += o.Size
		if r.Purged {
			deletes.Go(func() error { return a.node.Bucket.Delete(ctx, o.Key) })
		}
	}
	return deletes.Wait()
}

// A namespace is erased at the spokes by a residency rule that bars them all. The rule outlives the namespace, so nodes
// that are away purge when they come back, and each confirms.

// barAllSpokes sets that rule before a removal, and reports whether it did. It leaves out a namespace whose removal will
// be refused, and a hub that has no spokes or cannot have rules yet.
func (a Admin) barAllSpokes(ctx context.Context, op string, r admin.NamespaceRemoval) (barred bool, err error) {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return false, err
	}
	exported := len(portalsOf(v, r.Name)) > 0
	spokes := slices.Collect(system.Spokes(v))
	if done(); exported && !r.Force || len(spokes) == 0 {
		return false, nil
	}
	_, err = a.node.Rules.SetResidency(ctx, admin.ResidencySetting{Namespace: r.Name, Rule: system.ResidencyRule{HubOnly: true}})
	if errors.Is(err, fabric.Unsupported) {
		return false, nil
	}
	return err == nil, err
}

// discardEverywhere has the barred spokes delete their unpublished writes to a removed namespace too, and returns their number.
func (a Admin) discardEverywhere(ctx context.Context, op string, n *system.Namespace) (spokes int, err error) {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return 0, err
	}
	placements := slices.Collect(system.Placements(v, n.Info.ID))
	done()
	for _, p := range placements {
		if p.Barred == 0 {
			continue
		}
		at := system.Place{Namespace: n.Info.Name, ID: n.Info.ID, Spoke: p.Spoke}
		if err := a.hub.Commit.ChangeResidency(ctx, op, system.ResidencyChange{Discard: &at}); err != nil {
			return 0, err
		}
		spokes++
	}
	return spokes, nil
}

// Tenants implements ops.Node.
func (a Admin) Tenants(ctx context.Context) ([]admin.Tenant, error) {
	return adminop.List(ctx, a.hub, "list tenants", func(v kv.View) iter.Seq[admin.Tenant] {
		return func(yield func(admin.Tenant) bool) {
			for t := range system.Tenants(v) {
				if adminop.Visible(ctx, t.Name) && !yield(a.describeTenant(v, t)) {
					return
				}
			}
		}
	})
}

func (a Admin) describeTenant(v kv.View, t system.Tenant) admin.Tenant {
	out := admin.Tenant{Name: t.Name, MaxBytes: t.MaxBytes, MaxNamespaces: t.MaxNamespaces, Weight: t.Weight,
		Created: adminop.TimeOf(t.Created)}
	for _, n := range system.TenantNamespaces(v, t.Name) {
		out.Namespaces = append(out.Namespaces, n.Info.Name)
		out.Allotted = allotment.AddBytes(out.Allotted, n.Bytes)
		if s, err := a.hub.Namespaces.Get(n.Info.Name); err == nil {
			out.Bytes += s.UsedBytes()
		}
	}
	return out
}

// SetTenant implements ops.Node.
func (a Admin) SetTenant(ctx context.Context, t admin.Tenant) error {
	record := system.Tenant{Name: t.Name, MaxBytes: t.MaxBytes,
		MaxNamespaces: t.MaxNamespaces, Weight: cmp.Or(t.Weight, system.DefaultWeight)}
	return a.hub.Set(ctx, "set tenant", system.Command{SetTenant: &record})
}

// RemoveTenant implements ops.Node.
func (a Admin) RemoveTenant(ctx context.Context, name string) error {
	op := fmt.Sprintf("remove tenant %.80q", name)
	all, err := a.Tenants(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(t admin.Tenant) bool { return t.Name == name }) {
		return &fabric.Error{Op: op, Code: fabric.NotExist}
	}
	c := system.Command{RemoveTenant: name}
	if _, err := a.hub.Change(ctx, op, c); err != nil {
		return err
	}
	return errors.Join(a.hub.Commit.RecordForRestores(ctx, c), a.hub.Commit.Refresh(ctx))
}
