package hubnode

import (
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// directory tells what a name belongs to, for the checks of admin calls. It reads only this node's replica, so it never
// waits and works without a leader.
type directory struct {
	system *systemGroup
}

// HasUser reports whether this node's replica has a user.
func (d *directory) HasUser(name string) bool {
	v, done := d.system.state.View()
	defer done()
	_, ok := system.GetUser(v, name)
	return ok
}

// PortalNamespace returns the namespace of a portal according to this node's replica, or "" if there is no such portal.
func (d *directory) PortalNamespace(portal string) string {
	v, done := d.system.state.View()
	defer done()
	p, _ := system.GetPortal(v, portal)
	return p.Namespace
}

// SpokeNamespaces returns the namespaces that a spoke is granted according to this node's replica.
func (d *directory) SpokeNamespaces(spoke string) (names []string) {
	v, done := d.system.state.View()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	for _, g := range s.Grants {
		names = append(names, g.Namespace)
	}
	return names
}

// AdmittedSpokes returns the spokes that are not revoked, according to this node's replica.
func (d *directory) AdmittedSpokes() (names []string) {
	v, done := d.system.state.View()
	defer done()
	for s := range system.Spokes(v) {
		if !s.Revoked {
			names = append(names, s.Name)
		}
	}
	return names
}

// NamespaceTenant returns the tenant of a namespace according to this node's replica, or "".
func (d *directory) NamespaceTenant(namespace string) string {
	v, done := d.system.state.View()
	defer done()
	return system.TenantOf(v, namespace)
}

// UserTenant returns the tenant of a user according to this node's replica, or "".
func (d *directory) UserTenant(user string) string {
	v, done := d.system.state.View()
	defer done()
	u, _ := system.GetUser(v, user)
	return u.Tenant
}

// TenantCreated returns when a tenant was created according to this node's replica.
func (d *directory) TenantCreated(tenant string) (created time.Time, ok bool) {
	v, done := d.system.state.View()
	defer done()
	t, ok := system.GetTenant(v, tenant)
	return timeOf(t.Created), ok
}
