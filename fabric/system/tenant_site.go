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

// AddTenants adds the tenants, keys and users that the site's grants and portals call for. A secret goes only to a spoke
// that serves a portal which it opens. The hub's own spoke gets all keys, because they may create buckets there.
func (s *Site) AddTenants(v kv.View, spoke string, now fabric.Time) {
	grants := map[string][]Grant{} // by tenant
	for _, g := range s.Grants {
		tenant := TenantOf(v, g.Namespace)
		grants[tenant] = append(grants[tenant], g)
	}
	keys, buckets := map[string][]Key{}, s.servedWith(v, "s3")
	for _, k := range ServedKeys(v, now) {
		if spoke == HomeSpoke || buckets[k.Tenant].isReachedBy(v, k.Buckets, k.Namespaces) {
			keys[k.Tenant] = append(keys[k.Tenant], k)
		}
	}
	users := fileUsers(v, grants, s.servedWith(v, "smb"), now)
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
