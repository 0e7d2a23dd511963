package api

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

// The resources of tenants, which are the same as on the admin socket.
type (
	Tenant       = admin.Tenant
	NewNamespace = admin.NewNamespace
)

// Tenants lists the tenants. A tenant's user sees only that tenant.
func (c *Client) Tenants(ctx context.Context) ([]Tenant, error) {
	return list[Tenant](ctx, c, at("/tenants"))
}

// Tenant returns one tenant.
func (c *Client) Tenant(ctx context.Context, name string) (Tenant, error) {
	return get[Tenant](ctx, c, at("/tenants/%s", name))
}

// PutTenant creates a tenant, or replaces its limits and weight.
func (c *Client) PutTenant(ctx context.Context, t Tenant) (Tenant, error) {
	return put[Tenant](ctx, c, at("/tenants/%s", t.Name), t)
}

// RemoveTenant removes a tenant that has no namespace, with its users, groups and S3 keys.
func (c *Client) RemoveTenant(ctx context.Context, name string) error {
	return c.delete(ctx, at("/tenants/%s", name))
}

// PutNamespaceWith is PutNamespace with options, such as the tenant.
func (c *Client) PutNamespaceWith(ctx context.Context, n NewNamespace) (Namespace, error) {
	r := at("/namespaces/%s", n.Name).with("chunk_size", fmt.Sprint(n.ChunkSize))
	if n.Tenant != "" || n.Bytes != 0 {
		r = r.with("tenant", n.Tenant).with("bytes", fmt.Sprint(n.Bytes))
	}
	return put[Namespace](ctx, c, r, nil)
}
