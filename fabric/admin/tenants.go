package admin

import (
	"context"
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
