package system

import (
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
)

// This file decides which portals users and keys reach. Having no list and no role means all of them, so whatever takes the
// last of either away leaves NoPortal in its place.

// NoPortal is the only name in a list of portals that reaches none. No portal can be given this name.
const NoPortal = "no-portal"

func bindsAccess(v kv.View) bool { return feature.Has(Level(v), feature.BoundAccess) }

// RoleNamespaces returns the namespaces to which a user's roles limit the access to files, sorted. It returns nil if they
// do not: the user has no uid, a list of portals, no role, or a role in the whole hub or tenant.
func RoleNamespaces(v kv.View, u *User) (names []string) {
	if u.UID == nil || len(u.Portals) > 0 || !bindsAccess(v) {
		return nil
	}
	for _, b := range allRoles(v, u) {
		if b.Namespace == "" {
			return nil
		}
		names = append(names, b.Namespace)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allRoles returns a user's own roles and those of the groups.
func allRoles(v kv.View, u *User) Roles {
	roles := slices.Clone(u.Roles)
	for _, name := range u.Groups {
		g, _ := GetGroup(v, name)
		roles = append(roles, g.Roles...)
	}
	return roles
}

// KeepLimited gives u the list NoPortal if it would replace a user whom roles limit, and nothing would limit it.
func KeepLimited(v kv.View, u *User) {
	if old, _ := GetUser(v, u.Name); RoleNamespaces(v, &old) != nil && isUnlimited(v, u) {
		u.Portals = []string{NoPortal}
	}
}

func isUnlimited(v kv.View, u *User) bool { return len(u.Portals) == 0 && len(allRoles(v, u)) == 0 }

// keepingLimited makes a change that may take roles away, and gives the list NoPortal to the users who lose their last.
func keepingLimited(v kv.View, change func() Result) Result {
	limited := slices.DeleteFunc(slices.Collect(Users(v)), func(u User) bool { return RoleNamespaces(v, &u) == nil })
	r := change()
	for _, old := range limited {
		if u, _ := GetUser(v, old.Name); isUnlimited(v, &u) {
			u.Portals = []string{NoPortal}
			v.Set(key(kindUser, u.Name), encode(u))
		}
	}
	return r
}

// Listing returns the keys and the users from whose lists the removal of a portal would take it.
func Listing(v kv.View, portal string) (names []string) {
	p, ok := GetPortal(v, portal)
	if !ok || !bindsAccess(v) {
		return nil
	}
	tenant := TenantOf(v, p.Namespace)
	for k := range Keys(v) {
		if k.Tenant == tenant && slices.Contains(k.Buckets, portal) {
			names = append(names, k.Access)
		}
	}
	for u := range Users(v) {
		if u.Tenant == tenant && slices.Contains(u.Portals, portal) {
			names = append(names, u.Name)
		}
	}
	return names
}

// unlistPortals takes names out of the lists of a tenant's keys and users, so that they reach no later portal of such a name.
func unlistPortals(v kv.View, tenant string, names ...string) {
	unlist(v, func(owner, name string) bool { return owner == tenant && slices.Contains(names, name) })
}

// unlistMissingPortals takes the names of no portal out of all lists. Earlier cluster versions left those of removed portals.
func unlistMissingPortals(v kv.View) {
	unlist(v, func(_, name string) bool {
		_, exists := GetPortal(v, name)
		return !exists && !mayBeAttached(v, name)
	})
}

// mayBeAttached reports whether a name could be that of a further hub's portal, HUB-PORTAL. Only the nodes know those.
func mayBeAttached(v kv.View, name string) bool {
	_, own := v.Get(key(kindPortal, name))
	return !own && name != NoPortal && strings.Contains(name, "-")
}

func unlist(v kv.View, gone func(tenant, portal string) bool) {
	if !bindsAccess(v) {
		return
	}
	prune := func(tenant string, list *[]string) (changed bool) {
		left := slices.DeleteFunc(slices.Clone(*list), func(name string) bool { return gone(tenant, name) })
		if len(left) == len(*list) {
			return false
		}
		if *list = left; len(left) == 0 {
			*list = []string{NoPortal}
		}
		return true
	}
	for _, k := range slices.Collect(Keys(v)) {
		if prune(k.Tenant, &k.Buckets) {
			v.Set(key(kindKey, k.Access), encode(k))
		}
	}
	for _, u := range slices.Collect(Users(v)) {
		if prune(u.Tenant, &u.Portals) {
			v.Set(key(kindUser, u.Name), encode(u))
		}
	}
}

// served is what a spoke may serve to one tenant over one protocol.
type served struct{ portals, namespaces map[string]bool }

// servedWith returns what the site may serve over a protocol, by tenant.
func (s *Site) servedWith(v kv.View, protocol string) map[string]served {
	all, tenants := map[string]served{}, map[string]string{}
	for _, g := range s.Grants {
		if tenant := TenantOf(v, g.Namespace); g.Shows(protocol) {
			if all[tenant].portals == nil {
				all[tenant] = served{map[string]bool{}, map[string]bool{}}
			}
			tenants[g.Namespace], all[tenant].namespaces[g.Namespace] = tenant, true
		}
	}
	for _, p := range slices.Concat(s.Portals, s.SnapshotPortals) {
		if tenant, ok := tenants[p.Namespace]; ok && p.Policy().Allows(protocol) {
			all[tenant].portals[p.Name] = true
		}
	}
	return all
}

// isReachedBy reports whether somebody with these limits may be able to use any of it.
func (s served) isReachedBy(v kv.View, portals, namespaces []string) bool {
	hasPortal := func(name string) bool { return s.portals[name] || mayBeAttached(v, name) }
	hasNamespace := func(name string) bool { return s.namespaces[name] }
	return len(s.namespaces) > 0 && (len(portals) == 0 || slices.ContainsFunc(portals, hasPortal)) &&
		(len(namespaces) == 0 || slices.ContainsFunc(namespaces, hasNamespace))
}
