package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/crypt"
)

// encrypted returns Precondition if the bucket is not encrypted.
func (a Admin) encrypted(op string) (*crypt.Bucket, error) {
	if err := a.hub.Only(op); err != nil {
		return nil, err
	}
	b, ok := a.node.Plain.(*crypt.Bucket)
	if !ok {
		return nil, &fabric.Error{Op: op, Code: fabric.Precondition, Err: errors.New("the bucket is not encrypted")}
	}
	return b, nil
}

// DataKeys implements ops.Node.
func (a Admin) DataKeys(ctx context.Context) (out []admin.DataKey, err error) {
	if _, err := a.encrypted("list data keys"); err != nil {
		return nil, err
	}
	keys, err := crypt.Keys(ctx, a.node.Stored)
	v, done := a.hub.Local()
	defer done()
	return describeKeys(ctx, v, keys), err
}

// Rotate makes a new key for a namespace, a tenant, or the backups if r names neither. Only with r.Rewrite are existing
// packs encrypted again.
func (a Admin) Rotate(ctx context.Context, r admin.Rotation) error {
	b, err := a.encrypted("rotate")
	if err != nil {
		return err
	}
	switch tenant := cmp.Or(r.Tenant, admin.TenantOf(ctx)); {
	case r.Tenant != "" && (r.Namespace != "" || r.Rewrite):
		return &fabric.Error{
			Op: "rotate", Code: fabric.Invalid, Err: errors.New("name either a tenant or a namespace; only a namespace can be rewritten"),
		}
	case tenant != "" && r.Namespace == "" && !r.Rewrite:
		return a.rotateTenant(ctx, b, tenant)
	case r == admin.Rotation{}:
		return b.Rotate(ctx, hubbucket.BackupScope)
	}
	s, release, err := a.hub.Leading(ctx, "rotate", r.Namespace)
	if err != nil {
		return err
	}
	defer release()
	if s.Tenant != "" {
		if err := a.mayRotate(ctx, hubbucket.PackPrefix(s.Info)); err != nil {
			return err
		}
	}
	if err := b.Rotate(ctx, hubbucket.PackPrefix(s.Info)); err != nil || !r.Rewrite {
		return err
	}
	return s.Collector.Rewrite(ctx)
}

// Rewrap implements ops.Node.
func (a Admin) Rewrap(ctx context.Context) error {
	b, err := a.encrypted("rewrap")
	if err != nil {
		return err
	}
	return b.Rewrap(ctx)
}

// rotateTenant gives a tenant a new key, and each of its namespaces a new data key that the old one has never wrapped.
func (a Admin) rotateTenant(ctx context.Context, b *crypt.Bucket, name string) error {
	v, done, err := a.hub.Synced(ctx)
	if err != nil {
		return err
	}
	t, ok := system.GetTenant(v, name)
	namespaces := system.TenantNamespaces(v, name)
	if done(); !ok || !adminop.Visible(ctx, name) {
		return &fabric.Error{Op: fmt.Sprintf("rotate the key of tenant %.80q", name), Code: fabric.NotExist}
	}
	if err := a.mayRotate(ctx, crypt.TenantScope(t.ID())); err != nil {
		return err
	}
	err = b.RotateTenant(ctx, t.ID())
	for i := 0; err == nil && i < len(namespaces); i++ {
		b.SetTenant(hubbucket.PackPrefix(namespaces[i].Info), t.ID()) // this node may not serve it yet
		err = b.Rotate(ctx, hubbucket.PackPrefix(namespaces[i].Info))
	}
	return err
}

// describeKeys describes the keys that the caller may see.
func describeKeys(ctx context.Context, v kv.View, keys []crypt.Key) (out []admin.DataKey) {
	tenants := map[string]string{} // by the scope of their keys
	for t := range system.Tenants(v) {
		tenants[crypt.TenantScope(t.ID())] = t.Name
	}
	for _, k := range keys {
		described := admin.DataKey{Scope: k.Scope, Version: k.Version, Master: k.Master, Tenant: tenants[k.Scope]}
		if wrapper, ok := k.WrappedBy(keys); ok {
			described.Master = wrapper.Master
			described.Tenant = tenants[wrapper.Scope]
			described.TenantKey = wrapper.Version
		}
		if adminop.Visible(ctx, described.Tenant) {
			out = append(out, described)
		}
	}
	return out
}

// maxTenantRotations bounds the versions of a tenant's key and of each of its data keys, all of which a node unwraps
// when it starts.
const maxTenantRotations = 256

// mayRotate refuses another version of the key of a tenant's scope once it has too many.
func (a Admin) mayRotate(ctx context.Context, scope string) error {
	keys, err := crypt.Keys(ctx, a.node.Stored)
	for _, k := range keys {
		if k.Scope == scope && k.Version >= maxTenantRotations {
			return &fabric.Error{
				Op: "rotate", Code: fabric.NoSpace, Err: fmt.Errorf("a key of a tenant can have at most %d versions", maxTenantRotations),
			}
		}
	}
	return err
}
