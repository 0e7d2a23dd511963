package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

// expiredPerNewKey is how many expired keys are removed when a key is set, so that they never fill the table.
const expiredPerNewKey = 4

// SetKey creates or replaces an S3 key, and removes a few expired ones.
func (a Admin) SetKey(ctx context.Context, k system.Key) error {
	const op = "set key"
	all, err := a.Keys(ctx)
	if err != nil {
		return err
	}
	k.LastUsed, k.Namespaces = 0, nil // only the hub sets them
	k.Tenant = cmp.Or(k.Tenant, admin.TenantOf(ctx))
	if k.Owner != "" {
		if k.Tenant, err = a.tenantOfOwnedKey(ctx, op, &k); err != nil {
			return err
		}
	}
	for _, bucket := range k.Buckets { // a tenant's admin must not learn whose the other buckets are
		name := a.directory.PortalNamespace(bucket)
		if owner := a.directory.NamespaceTenant(name); name != "" && owner != k.Tenant && admin.TenantOf(ctx) == "" {
			return &fabric.Error{Op: op, Code: fabric.Invalid,
				Err: fmt.Errorf("bucket %s has the tenant %q and the key %q, so the key could not open it", bucket, owner, k.Tenant)}
		}
	}
	now := a.hub.Now()
	if k.Expires != 0 && k.Expires <= now {
		return &fabric.Error{Op: op, Code: fabric.Invalid,
			Err: fmt.Errorf("its expiry, %s, has passed", time.Unix(0, int64(k.Expires)).UTC().Format(time.RFC3339))}
	}
	expired := slices.DeleteFunc(all, func(old system.Key) bool { return old.Expires == 0 || old.Expires > now || old.Access == k.Access })
	for _, old := range expired[:min(len(expired), expiredPerNewKey)] {
		if err := a.hub.Set(ctx, op, system.Command{RemoveKey: old.Access}); err != nil && !errors.Is(err, fabric.NotExist) {
			return err
		}
	}
	return a.hub.Set(ctx, op, system.Command{SetKey: &k})
}

// tenantOfOwnedKey returns the key's tenant, which is its owner's by default. It refuses an owner who cannot use files.
func (a Admin) tenantOfOwnedKey(ctx context.Context, op string, k *system.Key) (string, error) {
	users, err := a.Users(ctx)
	i := slices.IndexFunc(users, func(u admin.User) bool { return u.Name == k.Owner })
	switch {
	case err != nil:
		return "", err
	case i < 0:
		return "", &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("user %.80q does not exist", k.Owner)}
	case users[i].UID == nil:
		return "", &fabric.Error{Op: op, Code: fabric.Invalid,
			Err: fmt.Errorf("user %s has no uid, and so no access to files; see 'spokefs user update --help'", k.Owner)}
	}
	return cmp.Or(k.Tenant, users[i].Tenant), nil
}

// RemoveKey implements ops.Node.
func (a Admin) RemoveKey(ctx context.Context, access string) error {
	if admin.TenantOf(ctx) != "" { // another tenant's key must look like one that does not exist
		if own, err := a.Keys(ctx); !slices.ContainsFunc(own, func(k system.Key) bool { return k.Access == access }) {
			return cmp.Or(err, error(&fabric.Error{Op: fmt.Sprintf("remove key %.80q", access), Code: fabric.NotExist}))
		}
	}
	if err := a.hub.Set(ctx, "remove key", system.Command{RemoveKey: access}); err != nil {
		return err
	}
	return a.restores.RecordRevocation(ctx, backup.Revocation{Key: access})
}

// Keys lists the S3 keys that the caller may see, without their secrets.
func (a Admin) Keys(ctx context.Context) ([]system.Key, error) {
	keys, err := adminop.List(ctx, a.hub, "list keys", system.Keys)
	keys = slices.DeleteFunc(keys, func(k system.Key) bool { return !adminop.Visible(ctx, k.Tenant) })
	for i := range keys {
		keys[i].Secret = ""
	}
	return keys, err
}
