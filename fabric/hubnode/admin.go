package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Admin implements the operations of admin.Node that only a hub has. The zero Admin stands for a spoke, and fails
// each of them with Unsupported.
type Admin struct {
	accountAdmin
	admissionAdmin
	auditAdmin
	backupAdmin
	clusterAdmin
	encryptionAdmin
	maintenanceAdmin
	namespaceAdmin
	portalAdmin
	residencyAdmin
	tenantAdmin
	treeAdmin
}

// Admin returns the hub's admin operations. They call refresh after each change of namespaces, portals, grants or
// keys, so that the colocated spoke shows it before they return.
func (h *Hub) Admin(refresh func(context.Context) error) Admin {
	h.colocated.refresh = refresh
	return h.admin()
}

// admin gives each group of operations the parts that it uses.
func (h *Hub) admin() Admin {
	base := adminBase{env: h.env, system: h.system}
	find := h.finder()
	commit := committer{
		adminBase: base, life: h.life, bucket: h.bucket, cluster: h.cluster, restores: h.restores, audit: h.audit,
		colocated: h.colocated,
	}
	rules := residencyAdmin{
		adminBase: base, commit: commit, residency: h.residency, namespaces: h.namespaces, nodeLinks: h.nodeLinks,
	}
	return Admin{
		accountAdmin: accountAdmin{
			adminBase: base, commit: commit, authenticator: h.authenticator, directory: h.directory,
			restores: h.restores,
		},
		admissionAdmin:   admissionAdmin{adminBase: base, commit: commit, ca: h.ca, cluster: h.cluster, restores: h.restores},
		auditAdmin:       auditAdmin{adminBase: base, find: find, audit: h.audit, namespaces: h.namespaces},
		backupAdmin:      backupAdmin{adminBase: base, backups: h.backups, bucket: h.bucket, namespaces: h.namespaces},
		clusterAdmin:     clusterAdmin{adminBase: base, commit: commit, cluster: h.cluster},
		encryptionAdmin:  encryptionAdmin{adminBase: base, find: find, bucket: h.bucket},
		maintenanceAdmin: maintenanceAdmin{adminBase: base, find: find, namespaces: h.namespaces, nodeLinks: h.nodeLinks},
		namespaceAdmin: namespaceAdmin{
			adminBase: base, commit: commit, rules: rules, life: h.life, bucket: h.bucket, cluster: h.cluster,
			namespaces: h.namespaces, opener: h.opener, restores: h.restores, colocated: h.colocated,
		},
		portalAdmin:    portalAdmin{adminBase: base, commit: commit, find: find},
		residencyAdmin: rules,
		tenantAdmin: tenantAdmin{
			adminBase: base, commit: commit, namespaces: h.namespaces, restores: h.restores, colocated: h.colocated,
		},
		treeAdmin: treeAdmin{adminBase: base, find: find, allotter: h.allotter, sources: h.sources},
	}
}

func (h *Hub) finder() namespaceFinder {
	base := adminBase{env: h.env, system: h.system}
	return namespaceFinder{adminBase: base, cluster: h.cluster, namespaces: h.namespaces, opener: h.opener}
}

// adminBase is what all groups of admin operations have. It is zero at a spoke, as are the other fields of the groups, so an
// operation must pass onlyHub before it uses any. view, list, namespaceFinder and the set methods of committer begin with
// that check.
type adminBase struct {
	*env
	system *systemGroup
}

// onlyHub refuses an operation at a spoke.
func (a adminBase) onlyHub(op string) error {
	if a.system == nil {
		return &fabric.Error{Op: op, Code: fabric.Unsupported, Err: errors.New("this node is a spoke; run this command at the hub")}
	}
	return nil
}

// namespaceAdmin creates, lists and removes namespaces.
type namespaceAdmin struct {
	adminBase
	commit     committer
	rules      residencyAdmin
	life       *lifetime
	bucket     *hubBucket
	cluster    *membership
	namespaces *servedSet
	opener     *namespaceOpener
	restores   *restoreLog
	colocated  *colocated
}

// CreateNamespace implements ops.Node.
func (a namespaceAdmin) CreateNamespace(ctx context.Context, name string) error {
	return a.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name})
}

// CreateNamespaceWith implements ops.Node.
func (a namespaceAdmin) CreateNamespaceWith(ctx context.Context, n admin.NewNamespace) error {
	const op = "create namespace"
	if err := a.onlyHub(op); err != nil {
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
	if err := a.opener.create(ctx, record, chunking); err != nil {
		return err
	}
	return a.colocated.refresh(ctx)
}

// set commits a change to the system group, refreshes the colocated spoke, and records the change for restores if it
// affects access.
func (a committer) set(ctx context.Context, op string, c system.Command) error {
	v, done, err := a.view(ctx, op)
	if err != nil {
		return err
	}
	record := changesAccess(v, &c)
	portal := changedPortal(ctx, v, &c)
	c, err = confined(ctx, v, op, c)
	if done(); err != nil {
		return err
	}
	if err := a.bucket.checkDirectReads(ctx, op, &c); err != nil {
		return err
	}
	if err := a.audit.markChange(ctx, portal, &c); err != nil {
		return err
	}
	if _, err := a.system.change(ctx, op, c); err != nil {
		return err
	}
	if err = a.colocated.refresh(ctx); record {
		err = errors.Join(err, a.restores.recordAccessChange(ctx, c))
	}
	return err
}

// list reads records of the system group.
func list[T any](ctx context.Context, a adminBase, op string, all func(v kv.View) iter.Seq[T]) ([]T, error) {
	v, done, err := a.view(ctx, op)
	if err != nil {
		return nil, err
	}
	defer done()
	out := []T{}
	for x := range all(v) {
		out = append(out, x)
	}
	return out, nil
}

// portalAdmin administers portals.
type portalAdmin struct {
	adminBase
	commit committer
	find   namespaceFinder
}

// Portals implements ops.Node.
func (a portalAdmin) Portals(ctx context.Context) ([]system.Portal, error) {
	return list(ctx, a.adminBase, "list portals", system.Portals)
}

// SetPortal implements ops.Node.
func (a portalAdmin) SetPortal(ctx context.Context, x system.Portal) error {
	if err := a.bindSnapshot(ctx, &x); err != nil {
		return err
	}
	return a.commit.set(ctx, "set portal", system.Command{SetPortal: &x})
}

// RemovePortal implements ops.Node.
func (a portalAdmin) RemovePortal(ctx context.Context, name string) error {
	return a.commit.set(ctx, "remove portal", system.Command{RemovePortal: name})
}

// admissionAdmin decides who may join the fabric, and which namespaces a spoke is granted.
type admissionAdmin struct {
	adminBase
	commit   committer
	ca       *identity.CA
	cluster  *membership
	restores *restoreLog
}

// Spokes implements ops.Node.
func (a admissionAdmin) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return list(ctx, a.adminBase, "list spokes", system.Spokes)
}

// spokeNamed reads a spoke's record. For an unknown spoke it returns a record with only the name.
func (a admissionAdmin) spokeNamed(ctx context.Context, name string) (s system.Spoke, known bool, err error) {
	all, err := a.Spokes(ctx)
	if i := slices.IndexFunc(all, func(s system.Spoke) bool { return s.Name == name }); i >= 0 {
		return all[i], true, nil
	}
	return system.Spoke{Name: name}, false, err
}

// Revoke implements ops.Node.
func (a admissionAdmin) Revoke(ctx context.Context, name string) error {
	s, known, err := a.spokeNamed(ctx, name)
	if err != nil {
		return err
	}
	if !known {
		return &fabric.Error{Op: "revoke spoke " + name, Code: fabric.NotExist}
	}
	s.Revoked = true
	if err := a.commit.set(ctx, "revoke spoke", system.Command{SetSpoke: &s}); err != nil {
		return err
	}
	return cmp.Or(a.restores.recordRevocation(ctx, backup.Revocation{Spoke: name}), a.restores.recordRevokedKeys(ctx, name))
}

// maxSingleUseTTL bounds the life of a single-use token, so that a leaked one is soon worthless.
const maxSingleUseTTL = time.Hour

// Token implements ops.Node.
func (a admissionAdmin) Token(ctx context.Context, j admin.Join) (string, error) {
	if j.Uses < 1 || j.TTL <= 0 || j.Uses == 1 && j.TTL > maxSingleUseTTL {
		return "", &fabric.Error{
			Op: "token", Code: fabric.Invalid, Err: fmt.Errorf("uses and ttl must be positive, and ttl at most %v for a single use; "+
				"got uses %d and ttl %v", maxSingleUseTTL, j.Uses, j.TTL),
		}
	}
	s, known, err := a.spokeNamed(ctx, j.Spoke)
	if err == nil {
		_, err = advertise(&a.cfg, a.deps.Addrs()) // before any grant changes
	}
	switch {
	case err != nil:
	case len(j.Grants) > 0:
		grants := keepLimits(j.Grants, s.Grants)
		for _, old := range s.Grants { // a token withdraws nothing, but a revoked spoke gets only the named grants
			if !s.Revoked && !slices.ContainsFunc(grants, func(g system.Grant) bool { return g.Namespace == old.Namespace }) {
				grants = append(grants, old)
			}
		}
		err = a.commit.set(ctx, "set spoke", system.Command{SetSpoke: &system.Spoke{Name: j.Spoke, Grants: grants}, Was: &s})
	case !known || s.Revoked:
		err = &fabric.Error{
			Op: "token", Code: fabric.NotExist, Err: fmt.Errorf("spoke %s is new or revoked, so --namespace is required", j.Spoke),
		}
	}
	if err != nil {
		return "", err
	}
	return a.token(ctx, j.Spoke, j.TTL, j.Uses)
}

// token creates a join token for a spoke, or for system.HubRole.
func (a admissionAdmin) token(ctx context.Context, role string, ttl time.Duration, uses int) (string, error) {
	t, err := a.newToken(role)
	if err != nil {
		return "", err
	}
	c := system.Command{CreateToken: &system.Token{
		Hash: identity.HashSecret(t.Secret), Spoke: role, Uses: uses, Expires: a.now() + fabric.Time(ttl),
	}}
	return t.Text(), a.commit.set(ctx, "create token", c)
}

func (a admissionAdmin) newToken(role string) (identity.Token, error) {
	addrs, err := advertise(&a.cfg, a.deps.Addrs())
	if err != nil {
		return identity.Token{}, err
	}
	return identity.NewToken(addrs.spokes, role, a.ca.Pin())
}

// namespaceFinder finds the namespace that an admin operation names, with all changes that were committed before the call.
type namespaceFinder struct {
	adminBase
	cluster    *membership
	namespaces *servedSet
	opener     *namespaceOpener
}

// synced returns a namespace after this node has caught up with its log.
func (a namespaceFinder) synced(ctx context.Context, op, name string) (*served, error) {
	if err := a.onlyHub(op); err != nil {
		return nil, err
	}
	s, err := a.namespaces.get(name)
	if err != nil && a.cluster.peers != nil { // another node may have just created it
		if err = cmp.Or(a.system.sync(ctx), a.opener.serveAll(ctx)); err == nil {
			s, err = a.namespaces.get(name)
		}
	}
	if err != nil {
		return nil, err
	}
	return s, s.whileServed(ctx, s.group.sync)
}

// leading is syncedNamespace for an operation that only the namespace's leader can perform.
func (a namespaceFinder) leading(ctx context.Context, op, name string) (*served, error) {
	s, err := a.synced(ctx, op, name)
	if err != nil {
		return nil, err
	}
	if _, ours, _ := s.group.log.Leading(); ours {
		return s, nil
	}
	return nil, &fabric.Error{
		Op: op, Code: fabric.Unavailable,
		Err: fmt.Errorf("not the leader of namespace %s; run this command on node %s", name, a.cluster.nameOf(s.group.log.Leader().ID)),
	}
}

// withOp adds the name of the operation or object to an error, and keeps its code.
func withOp(what string, err error) error {
	if err == nil {
		return nil
	}
	return &fabric.Error{Op: what, Code: fabric.CodeOf(err), Err: err}
}
