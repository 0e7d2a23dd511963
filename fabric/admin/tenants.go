package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Tenant owns namespaces, users, groups and S3 keys, and sees nothing of other tenants.
type Tenant struct {
	Name          string `json:"name"`
	MaxBytes      int64  `json:"max_bytes,omitempty"`      // bounds the sum of its namespaces' quotas; 0: no limit
	MaxNamespaces int    `json:"max_namespaces,omitempty"` // 0: no limit
	// Weight sets its share of a spoke's cache and link, relative to the other tenants there. Default 100.
	Weight int `json:"weight,omitempty"`

	// These are ignored in requests.
	Created    time.Time `json:"created,omitzero"`
	Namespaces []string  `json:"namespaces,omitempty"`
	Allotted   int64     `json:"allotted_bytes"` // the sum of its namespaces' quotas
	Bytes      int64     `json:"bytes"`          // in its files
}

// TenantShare is what a tenant has of one node.
type TenantShare struct {
	Name string `json:"name"` // empty for the namespaces without a tenant
	// Share is its guaranteed part of the cache, from 0 to 1. At a node with one hub, it is that of the rate limits too.
	Share      float64 `json:"share"`
	CacheBytes int64   `json:"cache_bytes"` // that it has now, which may be more
}

// TenantManager is an optional interface of a Node that manages tenants.
type TenantManager interface {
	// Tenants lists the tenants. A tenant's user sees only that tenant.
	Tenants(ctx context.Context) ([]Tenant, error)
	// SetTenant creates a tenant or replaces its limits. It returns Quota for limits that the tenant already exceeds.
	SetTenant(ctx context.Context, t Tenant) error
	// RemoveTenant also removes the tenant's users, groups and S3 keys. It returns NotEmpty while it has a namespace.
	RemoveTenant(ctx context.Context, name string) error
}

type tenantKey struct{}

// ForTenant returns a context whose calls see and change only what belongs to a tenant. It has this effect only on
// the hub node of this process, and is not sent to others.
func ForTenant(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant)
}

// TenantOf returns the tenant to which ForTenant has confined a context, or "".
func TenantOf(ctx context.Context) string {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return tenant
}

func tenantRoutes(mux *http.ServeMux, n Node) {
	m, ok := n.(TenantManager)
	if !ok {
		return
	}
	query(mux, "/v1/tenants", func(ctx context.Context, _ url.Values) (any, error) { return m.Tenants(ctx) })
	post(mux, "/v1/tenants", func(ctx context.Context, t *Tenant) (any, error) { return nil, m.SetTenant(ctx, *t) })
	post(mux, "/v1/tenants/remove", func(ctx context.Context, name *string) (any, error) { return nil, m.RemoveTenant(ctx, *name) })
}

// Tenants implements TenantManager.
func (c *Client) Tenants(ctx context.Context) ([]Tenant, error) {
	return get[[]Tenant](ctx, c, "/v1/tenants")
}

// SetTenant implements TenantManager.
func (c *Client) SetTenant(ctx context.Context, t Tenant) error {
	return c.post(ctx, "/v1/tenants", t, nil)
}

// RemoveTenant implements TenantManager.
func (c *Client) RemoveTenant(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/tenants/remove", name, nil)
}
