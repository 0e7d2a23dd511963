package accounts

import (
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/system"
)

// Directory tells what a name belongs to, for the checks of admin calls. It reads only this node's replica, so it never
// waits and works without a leader.
type Directory struct {
	system *systemgroup.Group
}

// NewDirectory returns the Directory of a node.
func NewDirectory(system *systemgroup.Group) Directory { return Directory{system: system} }

// HasUser reports whether this node's replica has a user.
func (d *Directory) HasUser(name string) bool {
	v, done := d.system.Local()
	defer done()
	_, ok := system.GetUser(v, name)
	return ok
}

// PortalNamespace returns the namespace of a portal according to this node's replica, or "" if there is no such portal.
func (d *Directory) PortalNamespace(portal string) string {
	v, done := d.system.Local()
	defer done()
	p, _ := system.GetPortal(v, portal)
	return p.Namespace
}

// SpokeNamespaces returns the namespaces that a spoke is granted according to this node's replica.
func (d *Directory) SpokeNamespaces(spoke string) (names []string) {
	v, done := d.system.Local()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	for _, g := range s.Grants {
		names = append(names, g.Namespace)
	}
	return names
}

// AdmittedSpokes returns the spokes that are not revoked, according to this node's replica.
func (d *Directory) AdmittedSpokes() (names []string) {
	v, done := d.system.Local()
	defer done()
	for s := range system.Spokes(v) {
		if !s.Revoked {
			names = append(names, s.Name)
		}
	}
	return names
}

// NamespaceTenant returns the tenant of a namespace according to this node's replica, or "".
func (d *Directory) NamespaceTenant(namespace string) string {
	v, done := d.system.Local()
	defer done()
	return system.TenantOf(v, namespace)
}

// UserTenant returns the tenant of a user according to this node's replica, or "".
func (d *Directory) UserTenant(user string) string {
	v, done := d.system.Local()
	defer done()
	u, _ := system.GetUser(v, user)
	return u.Tenant
}

// TenantCreated returns when a tenant was created according to this node's replica.
func (d *Directory) TenantCreated(tenant string) (created time.Time, ok bool) {
	v, done := d.system.Local()
	defer done()
	t, ok := system.GetTenant(v, tenant)
	return adminop.TimeOf(t.Created), ok
}
