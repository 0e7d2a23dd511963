package gateway

import (
	"cmp"
	"net/http"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// A tenant's user has roles only in the tenant's namespaces, so every rule that needs a role in the whole hub refuses
// them. Rule.PerTenant opens a route to them, and admin.ForTenant then confines what it sees and changes.

// InTenant reports whether the caller belongs to a tenant and has a role in all of it.
func (c Caller) InTenant(role system.Role) bool {
	return c.Tenant != "" && system.Roles{{Role: c.TenantRole}}.Allow(role, "")
}

// somewhere reports whether the caller has a role in any namespace, or in a tenant that has none yet.
func (c Caller) somewhere(role system.Role) bool {
	return c.Roles.AllowSomewhere(role) || c.InTenant(role)
}

// SeesJob reports whether the caller may see a job that needs a role, in a namespace that a tenant had when the job began.
func (c Caller) SeesJob(tenant string, needs system.RoleBinding) bool {
	if c.Tenant != "" && c.Tenant != tenant {
		return false
	}
	return c.InTenant(needs.Role) || c.Roles.Allow(needs.Role, needs.Namespace)
}

// admitsTenant reports whether the caller's role in a tenant suffices for the call. Such a call cannot name another
// node, which would not know the tenant.
func (c *call) admitsTenant() bool {
	return c.rule.PerTenant && c.caller.InTenant(c.role) && c.target == "" && (!c.existing || c.sees(c.namespace))
}

// InExistingNamespace is InNamespace for a PerTenant route that does not check the namespace's tenant itself.
func InExistingNamespace[T any](name func(*T) string) Parser {
	return body(func(c *call, arg *T) { c.namespace, c.existing = name(arg), true })
}

// Rotation concerns the namespace or the tenant whose key is replaced.
var Rotation = body(func(c *call, r *admin.Rotation) {
	c.namespace, c.tenant, c.existing = r.Namespace, r.Tenant, r.Namespace != ""
})

// AuditQuery lets a tenant's users read only the entries of that tenant, and not those of an earlier one of its name.
func AuditQuery(c *call, _ http.ResponseWriter) error {
	q, err := admin.ParseAuditQuery(c.request.URL.Query())
	if c.namespace = q.Namespace; c.caller.Tenant == "" {
		return nil // the route reports the error
	}
	if err != nil {
		return err
	}
	created, known := c.g.deps.Hub.TenantCreated(c.caller.Tenant)
	if q.Tenant = c.caller.Tenant; q.Since.Before(created) {
		q.Since = created
	}
	c.request = c.request.Clone(c.request.Context())
	c.request.URL.RawQuery, c.existing = q.Values().Encode(), q.Namespace != ""
	if !known || c.target != "" {
		c.check = func() error { return c.need("") }
	}
	return nil
}

// attribute completes an audit entry with who made the request, and with the tenant that may read it: the caller's, or
// else the one that it concerns.
func (g *Gateway) attribute(e *admin.AuditEntry, caller Caller) {
	e.User, e.Token, e.From = caller.User, caller.Token, caller.From
	if hub := g.deps.Hub; hub != nil {
		e.Tenant = cmp.Or(caller.Tenant, hub.UserTenant(caller.User), hub.NamespaceTenant(e.Namespace), e.Tenant)
		if caller.Tenant != "" && e.Outcome == admin.AuditRefused && hub.NamespaceTenant(e.Namespace) != caller.Tenant {
			e.Namespace = "" // it may come from another tenant's portal, and the entry has the request's own arguments
		}
	}
}

// concernsUser makes the call concern a user's tenant.
func (c *call) concernsUser(user string) {
	if hub := c.g.deps.Hub; hub != nil {
		c.tenant = hub.UserTenant(user)
	}
}
