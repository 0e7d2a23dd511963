package system

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SiteTenants is the part of a Site that concerns tenants.
type SiteTenants struct {
	// Tenants are those of the granted namespaces. Their keys and users are apart from the hub's own, where an older
	// spoke would let them into every portal.
	Tenants []SiteTenant `json:"tenants,omitempty"`
}

// SiteTenant is what a spoke knows about a tenant.
type SiteTenant struct {
	Name       string     `json:"name"`
	Weight     int        `json:"weight"`
	Namespaces []string   `json:"namespaces"`
	Keys       []Key      `json:"keys,omitempty"`
	Users      []FileUser `json:"users,omitempty"`
}

// TenantOf returns the tenant of a granted namespace, or "".
func (s *SiteTenants) TenantOf(namespace string) string {
	for _, t := range s.Tenants {
		if slices.Contains(t.Namespaces, namespace) {
			return t.Name
		}
	}
	return ""
}

// AddTenants adds the tenants, keys and users that the site's grants call for. The keys and users of a tenant, like
// those of the hub itself, go only to a spoke that may serve one of its namespaces with a protocol that needs them.
func (s *Site) AddTenants(v kv.View, now fabric.Time) {
	grants := map[string][]Grant{} // by tenant
	for _, g := range s.Grants {
		tenant := TenantOf(v, g.Namespace)
		grants[tenant] = append(grants[tenant], g)
	}
	keys := map[string][]Key{}
	for _, k := range ServedKeys(v, now) {
		if slices.ContainsFunc(grants[k.Tenant], func(g Grant) bool { return g.Shows("s3") }) {
			keys[k.Tenant] = append(keys[k.Tenant], k)
		}
	}
	users := fileUsers(v, grants, now)
	s.Keys, s.NarrowedKeys = SplitKeys(slices.Values(keys[""]))
	s.Users = users[""]
	for t := range Tenants(v) {
		here := SiteTenant{Name: t.Name, Weight: t.Weight, Keys: keys[t.Name], Users: users[t.Name]}
		for _, g := range grants[t.Name] {
			here.Namespaces = append(here.Namespaces, g.Namespace)
		}
		if len(here.Namespaces) > 0 {
			s.Tenants = append(s.Tenants, here)
		}
	}
}

// SignsIn reports whether a spoke with these grants may check the passwords and tokens of a tenant's users.
func SignsIn(v kv.View, grants []Grant, tenant string) bool {
	return GrantsSignIn(slices.DeleteFunc(slices.Clone(grants), func(g Grant) bool { return TenantOf(v, g.Namespace) != tenant }))
}
