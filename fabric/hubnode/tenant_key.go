package hubnode

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/crypt"
)

// maxTenantRotations bounds the versions of a tenant's key and of each of its data keys, all of which a node unwraps
// when it starts.
const maxTenantRotations = 256

// useTenantKey makes the key of a namespace's tenant wrap its data keys, if the bucket is encrypted.
func (b *hubBucket) useTenantKey(v kv.View, n *system.Namespace) {
	if encrypted, ok := b.plain.(*crypt.Bucket); ok && n.Tenant != "" {
		t, _ := system.GetTenant(v, n.Tenant)
		encrypted.SetTenant(packPrefix(n.Info), t.ID())
	}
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
		if visible(ctx, described.Tenant) {
			out = append(out, described)
		}
	}
	return out
}

// rotateTenant gives a tenant a new key, and each of its namespaces a new data key that the old one has never wrapped.
func (a encryptionAdmin) rotateTenant(ctx context.Context, b *crypt.Bucket, name string) error {
	v, done, err := a.system.view(ctx)
	if err != nil {
		return err
	}
	t, ok := system.GetTenant(v, name)
	namespaces := system.TenantNamespaces(v, name)
	if done(); !ok || !visible(ctx, name) {
		return &fabric.Error{Op: fmt.Sprintf("rotate the key of tenant %.80q", name), Code: fabric.NotExist}
	}
	if err := a.bucket.mayRotate(ctx, crypt.TenantScope(t.ID())); err != nil {
		return err
	}
	err = b.RotateTenant(ctx, t.ID())
	for i := 0; err == nil && i < len(namespaces); i++ {
		b.SetTenant(packPrefix(namespaces[i].Info), t.ID()) // this node may not serve it yet
		err = b.Rotate(ctx, packPrefix(namespaces[i].Info))
	}
	return err
}

// mayRotate refuses another version of the key of a tenant's scope once it has too many.
func (b *hubBucket) mayRotate(ctx context.Context, scope string) error {
	keys, err := crypt.Keys(ctx, b.stored)
	for _, k := range keys {
		if k.Scope == scope && k.Version >= maxTenantRotations {
			return &fabric.Error{
				Op: "rotate", Code: fabric.NoSpace, Err: fmt.Errorf("a key of a tenant can have at most %d versions", maxTenantRotations),
			}
		}
	}
	return err
}
