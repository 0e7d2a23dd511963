package admin

import (
	"context"
	"net/http"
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

func encryptionRoutes(mux *http.ServeMux, n Node) {
	post(mux, "/v1/encryption", func(ctx context.Context, _ *struct{}) (any, error) { return n.DataKeys(ctx) })
	post(mux, "/v1/encryption/rotate", func(ctx context.Context, r *Rotation) (any, error) { return nil, n.Rotate(ctx, *r) })
	post(mux, "/v1/encryption/rewrap", func(ctx context.Context, _ *struct{}) (any, error) { return nil, n.Rewrap(ctx) })
}

// DataKeys implements Node.
func (c *Client) DataKeys(ctx context.Context) (keys []DataKey, err error) {
	err = c.post(ctx, "/v1/encryption", struct{}{}, decodeInto(&keys))
	return keys, err
}

// Rotate implements Node.
func (c *Client) Rotate(ctx context.Context, r Rotation) error {
	return c.post(ctx, "/v1/encryption/rotate", r, nil)
}

// Rewrap implements Node.
func (c *Client) Rewrap(ctx context.Context) error {
	return c.post(ctx, "/v1/encryption/rewrap", struct{}{}, nil)
}
