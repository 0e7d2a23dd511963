package admin

import (
	"context"
)

// Encryption manages the keys of a hub's bucket. Its methods return Precondition if the bucket is not encrypted.
type Encryption interface {
	DataKeys(ctx context.Context) ([]DataKey, error)
	// Rotate creates a new data key for future writes.
	Rotate(ctx context.Context, r Rotation) error
	// Rewrap wraps all data keys with the current master key.
	Rewrap(ctx context.Context) error
}

// DataKey describes a key of a namespace, a tenant or the backups. It holds no secret.
type DataKey struct {
	Scope   string `json:"scope"` // the key prefix of the objects that it encrypts
	Version int    `json:"version"`
	Master  string `json:"master"` // fingerprint of the key that wraps it, or that wraps its tenant's key

	Tenant string `json:"tenant,omitempty"`
	// TenantKey is the version of the tenant's key that wraps it, or 0 if it is the tenant's key itself.
	TenantKey int `json:"tenant_key,omitempty"`
}

// Rotation selects the data key to replace. The zero value selects that of the backups, or the key of the
// caller's tenant.
type Rotation struct {
	Namespace string `json:"namespace"`
	Rewrite   bool   `json:"rewrite"` // the next collection copies all packs under the new key
	// Tenant, in place of a namespace, gets a new key, and each of its namespaces a new data key.
	Tenant string `json:"tenant,omitempty"`
}
