package rest

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/api"
)

func tenantRoutes() []Route {
	const tenant = "/tenants/{tenant}"
	tenants, tenantName := func(r *request) ([]api.Tenant, error) { return r.node.Tenants(r.ctx) }, func(t api.Tenant) string { return t.Name }
	return []Route{
		collection("GET /tenants", "Tenants", "GET /v1/tenants", "List the tenants. A tenant's user sees only that tenant.", tenants, tenantName),
		item("GET "+tenant, "Tenant", "GET /v1/tenants", "Get a tenant, with its limits and usage.", tenants, tenantName),
		route("PUT "+tenant, "PutTenant", "POST /v1/tenants", "Create a tenant, or replace its limits and weight.", func(r *request, t api.Tenant) (api.Tenant, error) {
			if err := cmp.Or(r.authorize(""), r.named("tenant", &t.Name)); err != nil {
				return t, err
			}
			return upsert(r, "tenant", tenants, tenantName, func() error { return r.node.SetTenant(r.ctx, t) })
		}).creates(),
		route("DELETE "+tenant, "RemoveTenant", "POST /v1/tenants/remove", "Remove a tenant that has no namespace, with its users, groups and S3 keys.",
			func(r *request, _ none) (none, error) {
				return none{}, r.node.RemoveTenant(r.ctx, r.PathValue("tenant"))
			}),
	}
}
