package admin

import (
	"context"
	"net/http"
)

// Quota limits a directory tree.
type Quota struct {
	Namespace string `json:"namespace"`
	Path      string `json:"path"`
	Bytes     int64  `json:"bytes,omitempty"`  // 0: no limit
	Inodes    int64  `json:"inodes,omitempty"` // 0: no limit

	Used       int64 `json:"used,omitempty"`
	UsedInodes int64 `json:"used_inodes,omitempty"`
	Counting   bool  `json:"counting,omitempty"` // the existing files are still being counted
}

// Quotas has a hub's operations on quotas.
type Quotas interface {
	Quotas(ctx context.Context, ns string) ([]Quota, error)
	// SetQuota returns once the existing files have been counted.
	SetQuota(ctx context.Context, q Quota) error
	RemoveQuota(ctx context.Context, q Quota) error
}

func quotaRoutes(mux *http.ServeMux, n Node) {
	mux.HandleFunc("GET /v1/quotas", func(w http.ResponseWriter, r *http.Request) {
		v, err := n.Quotas(r.Context(), r.URL.Query().Get("namespace"))
		send(w, v, err)
	})
	post(mux, "/v1/quotas", func(ctx context.Context, q *Quota) (any, error) { return nil, n.SetQuota(ctx, *q) })
	post(mux, "/v1/quotas/remove", func(ctx context.Context, q *Quota) (any, error) { return nil, n.RemoveQuota(ctx, *q) })
}

// Quotas implements Node.
func (c *Client) Quotas(ctx context.Context, ns string) ([]Quota, error) {
	return get[[]Quota](ctx, c, withNamespace("/v1/quotas", ns))
}

// SetQuota implements Node.
func (c *Client) SetQuota(ctx context.Context, q Quota) error {
	return c.post(ctx, "/v1/quotas", q, nil)
}

// RemoveQuota implements Node.
func (c *Client) RemoveQuota(ctx context.Context, q Quota) error {
	return c.post(ctx, "/v1/quotas/remove", q, nil)
}
