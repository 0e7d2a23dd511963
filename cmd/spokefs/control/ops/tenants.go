package ops

import (
	"cmp"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// tenantOps manage tenants.
func tenantOps() []Op {
	return []Op{
		{
			Call: "Tenants() []Tenant",
			Doc:  "lists the tenants. A tenant's user sees only that tenant.",
			Rule: gateway.Rule{
				Route: "GET /v1/tenants", Action: "tenant.list",
				Role: viewer, PerTenant: true,
			},
			REST: []rest.Route{
				rest.List("GET /tenants", "Tenants() []Tenant",
					"List the tenants. A tenant's user sees only that tenant.",
					tenants, tenantName),
				rest.Item("GET /tenants/{tenant}", "Tenant(tenant string) Tenant",
					"Get a tenant, with its limits and usage.",
					tenants, tenantName),
			},
		},
		{
			Call: "SetTenant(t Tenant)",
			Doc:  "creates a tenant or replaces its limits. It returns Quota for limits that the tenant already exceeds.",
			Rule: gateway.Rule{
				Route: "POST /v1/tenants", Action: "tenant.set", Audit: change,
				Role:  adminRole,
				Parse: gateway.Scoped(func(t *admin.Tenant) gateway.Scope { return gateway.Scope{Tenant: t.Name} }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /tenants/{tenant}", "PutTenant(t Tenant) Tenant; tenant=t.Name",
					"Create a tenant, or replace its limits and weight.",
					func(r *request, t api.Tenant) (api.Tenant, error) {
						if err := cmp.Or(r.Authorize(""), r.Named("tenant", &t.Name)); err != nil {
							return t, err
						}
						return rest.Upsert(r, "tenant", tenants, tenantName, func() error { return r.Node.SetTenant(r.Ctx, t) })
					}).Creates(),
			},
		},
		{
			Call: "RemoveTenant(name string)",
			Doc:  "removes a tenant with its users, groups and S3 keys. It returns NotEmpty while the tenant has a namespace.",
			Rule: gateway.Rule{
				Route: "POST /v1/tenants/remove", Action: "tenant.remove", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /tenants/{tenant}", "RemoveTenant(tenant string)",
					"Remove a tenant that has no namespace, with its users, groups and S3 keys.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RemoveTenant(r.Ctx, r.PathValue("tenant"))
					}),
			},
		},
	}
}

func tenants(r *request) ([]api.Tenant, error) { return r.Node.Tenants(r.Ctx) }

func tenantName(t api.Tenant) string { return t.Name }
