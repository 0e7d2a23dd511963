package crypt

import (
	"context"
	"crypto/cipher"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/spokefs/spokefs/storage"
)

// A tenant's key stands between the master key and the data keys of the tenant's scopes. It is stored like a data key, in
// a scope that has no objects.

// TenantScope returns the scope of a tenant's keys.
func TenantScope(tenant uint64) string { return fmt.Sprintf("tenant.%016x", tenant) }

// tenantMaster matches the Key.Master of a data key that a tenant's key wraps.
var tenantMaster = regexp.MustCompile(`^tenant-([0-9a-f]{16})-([0-9a-f]{16})$`)

// wrapper returns the tenant's key that wraps k. ok is false if the KMS does.
func (k Key) wrapper() (name keyName, ok bool) {
	m := tenantMaster.FindStringSubmatch(k.Master)
	if m == nil {
		return name, false
	}
	id, _ := strconv.ParseUint(m[2], 16, 64)
	return keyName{"tenant." + m[1], id}, true
}

// WrappedBy returns the tenant's key among all that wraps k, if one does.
func (k Key) WrappedBy(all []Key) (Key, bool) {
	name, ok := k.wrapper()
	if i := slices.IndexFunc(all, func(other Key) bool { return other.name == name }); ok && i >= 0 {
		return all[i], true
	}
	return Key{}, false
}

// SetTenant makes a tenant's key wrap the data keys that this Bucket creates for a scope. Reading needs no such call.
func (b *Bucket) SetTenant(scope string, tenant uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tenants[scope] = tenant
}

// wrap is KMS.Wrap, or uses the newest key of the scope's tenant, which it creates if there is none.
func (b *Bucket) wrap(ctx context.Context, name keyName, secret []byte) (master string, wrapped []byte, err error) {
	b.mu.Lock()
	tenant, ok := b.tenants[name.scope]
	b.mu.Unlock()
	if !ok {
		return b.kms.Wrap(ctx, secret, name.String())
	}
	id, err := b.last(ctx, TenantScope(tenant))
	if err == nil && id == 0 {
		id, err = b.create(ctx, TenantScope(tenant), 1)
	}
	if err != nil {
		return "", nil, err
	}
	gcm, err := b.tenantCipher(ctx, keyName{TenantScope(tenant), id})
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("tenant-%016x-%016x", tenant, id), gcm.Seal(nil, nil, secret, []byte(name.String())), nil
}

// unwrapWith decrypts a data key with a tenant's key.
func (b *Bucket) unwrapWith(ctx context.Context, wrapper, name keyName, wrapped []byte) ([]byte, error) {
	if isTenantScope(name.scope) { // or a damaged bucket could make keys wrap each other in a circle
		return nil, fmt.Errorf("only the master key wraps a tenant's key: %w", storage.ErrCorrupt)
	}
	gcm, err := b.tenantCipher(ctx, wrapper)
	if err != nil {
		return nil, err
	}
	secret, err := gcm.Open(nil, nil, wrapped, []byte(name.String()))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", storage.ErrCorrupt, err)
	}
	return secret, nil
}

var isTenantScope = regexp.MustCompile(`^tenant\.[0-9a-f]{16}$`).MatchString

func (b *Bucket) tenantCipher(ctx context.Context, name keyName) (cipher.AEAD, error) {
	secret, err := b.dataKey(ctx, name)
	if err != nil {
		return nil, err
	}
	return newGCM(derive(secret, "spokefs wrap")), nil
}

// RotateTenant gives a tenant a new key, and wraps the data keys of the tenant's scopes with it. The older keys stay,
// because another process may be wrapping with one. It is safe to interrupt, as Rewrap is.
func (b *Bucket) RotateTenant(ctx context.Context, tenant uint64) error {
	if err := b.Rotate(ctx, TenantScope(tenant)); err != nil {
		return err
	}
	keys, err := Keys(ctx, b.next)
	if err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(k Key) bool {
		wrapper, _ := k.wrapper()
		return wrapper.scope != TenantScope(tenant)
	})
	for _, k := range keys {
		b.SetTenant(k.Scope, tenant) // it may be that of a removed namespace
	}
	return b.rewrap(ctx, keys)
}
