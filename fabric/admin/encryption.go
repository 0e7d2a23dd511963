package admin

import (
	"context"
	"net/http"
)

// Encryption is what a hub offers about the keys of its bucket. Precondition: it is not encrypted.
type Encryption interface {
	DataKeys(ctx context.Context) ([]DataKey, error)
	// Rotate makes a new data key for what is written from now on.
	Rotate(ctx context.Context, r Rotation) error
	// Rewrap puts all data keys under the current master key.
	Rewrap(ctx context.Context) error
}

// DataKey describes a key of a namespace, or of the backups. Nothing of it is secret.
type DataKey struct {
	Scope   string `json:"scope"` // what the keys of its objects start with
	Version int    `json:"version"`
	Master  string `json:"master"` // fingerprint of the key that wraps it
}

// Rotation says whose data key is replaced; the zero one means that of the backups.
type Rotation struct {
	Namespace string `json:"namespace"`
	Rewrite   bool   `json:"rewrite"` // the next collection copies all packs under the new key
}

func encryption(mux *http.ServeMux, n Node) {
	post(mux, "/v1/encryption", func(ctx context.Context, _ *struct{}) (any, error) { return n.DataKeys(ctx) })
	post(mux, "/v1/encryption/rotate", func(ctx context.Context, r *Rotation) (any, error) { return nil, n.Rotate(ctx, *r) })
	post(mux, "/v1/encryption/rewrap", func(ctx context.Context, _ *struct{}) (any, error) { return nil, n.Rewrap(ctx) })
}

// DataKeys implements Node.
func (c *Client) DataKeys(ctx context.Context) (keys []DataKey, err error) {
	err = c.post(ctx, "/v1/encryption", struct{}{}, into(&keys))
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
