package system

import (
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// This file keeps tenants apart. The checks run inside Apply, so that no record can change hands between a check and
// its change. Their errors name nothing but what the command itself names.

// maxFormerNames is how many names of removed namespaces and portals stay reserved for each tenant.
const maxFormerNames = 512

// formerNames has the names of the namespaces and portals that a tenant has removed, oldest first. Other tenants cannot
// take them, because nodes keep jobs, warm-ups and logs by name.
type formerNames struct{ Names []string }

func reserveNames(v kv.View, tenant string, names ...string) {
	if len(names) == 0 || count(v, kindTenant) == 0 {
		return
	}
	f, _ := get[formerNames](v, kindFormerNames, tenant)
	f.Names = append(slices.DeleteFunc(f.Names, func(old string) bool { return slices.Contains(names, old) }), names...)
	f.Names = f.Names[max(len(f.Names)-maxFormerNames, 0):]
	v.Set(key(kindFormerNames, tenant), encode(f))
}

func reservedForOthers(v kv.View, tenant, name string) bool {
	if own, _ := get[formerNames](v, kindFormerNames, tenant); slices.Contains(own.Names, name) {
		return false
	}
	for f := range list[formerNames](v, kindFormerNames) {
		if slices.Contains(f.Names, name) {
			return true
		}
	}
	return false
}

func removePortal(v kv.View, name string) Result {
	if p, ok := GetPortal(v, name); ok {
		reserveNames(v, TenantOf(v, p.Namespace), name)
		unlistPortals(v, TenantOf(v, p.Namespace), name)
	}
	return remove(v, kindPortal, name)
}

func nameTaken(kind, name string) Result {
	return fail(fabric.Exist, "the %s name %.80q is taken; choose another", kind, name)
}

// confine refuses a command that reaches beyond the tenant c.For. It reports others' records as missing.
func confine(v kv.View, c *Command) Result {
	own := func(kind, name, tenant string) Result {
		if tenant != c.For {
			return fail(fabric.NotExist, "%s %.80q does not exist", kind, name)
		}
		return Result{}
	}
	switch user := c.credentialsOf(); {
	case user != "":
		u, ok := GetUser(v, user)
		return removes(ok || c.RemoveUser == "", own("user", user, u.Tenant))
	case c.RemoveGroup != "":
		g, ok := GetGroup(v, c.RemoveGroup)
		return removes(ok, own("group", c.RemoveGroup, g.Tenant))
	case c.RemoveKey != "":
		k, ok := GetKey(v, c.RemoveKey)
		return removes(ok, own("key", c.RemoveKey, k.Tenant))
	case c.RemoveAPIToken != "":
		t, ok := GetAPIToken(v, c.RemoveAPIToken)
		if u, known := GetUser(v, t.User); ok && known { // the proposer checks a session that has no user
			return own("user", t.User, u.Tenant)
		}
		return Result{}
	case c.RemovePortal != "":
		p, ok := GetPortal(v, c.RemovePortal)
		return removes(ok, own("portal", c.RemovePortal, TenantOf(v, p.Namespace)))
	case c.SetPortal != nil:
		old, exists := GetPortal(v, c.SetPortal.Name)
		if exists && TenantOf(v, old.Namespace) != c.For || !exists && reservedForOthers(v, c.For, c.SetPortal.Name) {
			return nameTaken("portal", c.SetPortal.Name)
		}
		return own("namespace", c.SetPortal.Namespace, TenantOf(v, c.SetPortal.Namespace))
	case c.CreateNamespace != nil:
		name := c.CreateNamespace.Info.Name
		if old, exists := GetNamespace(v, name); exists && old.Tenant != c.For || !exists && reservedForOthers(v, c.For, name) {
			return nameTaken("namespace", name)
		}
		return own("tenant", c.CreateNamespace.Tenant, c.CreateNamespace.Tenant)
	case c.SetKey != nil:
		return own("tenant", c.SetKey.Tenant, c.SetKey.Tenant)
	case c.SetUser != nil:
		old, _ := GetUser(v, c.SetUser.Name)
		return firstFailure(own("tenant", c.SetUser.Tenant, c.SetUser.Tenant), keepsOIDC(old.Tenant == c.For, old.OIDC, c.SetUser.OIDC))
	case c.SetGroup != nil:
		old, _ := GetGroup(v, c.SetGroup.Name)
		return firstFailure(own("tenant", c.SetGroup.Tenant, c.SetGroup.Tenant), keepsOIDC(old.Tenant == c.For, old.OIDC, c.SetGroup.OIDC))
	}
	return fail(fabric.Denied, "only an admin of the hub can make this change")
}

// removes returns the result of the check of a removal. Removing nothing succeeds, because the command may be repeated.
func removes(exists bool, check Result) Result {
	if !exists {
		return Result{}
	}
	return check
}

// credentialsOf returns the user whom the command removes or whose credentials it changes, or "".
func (c *Command) credentialsOf() string {
	switch {
	case c.SetPassword != nil:
		return c.SetPassword.User
	case c.SetSMBPassword != nil:
		return c.SetSMBPassword.User
	case c.AddSSHKey != nil:
		return c.AddSSHKey.User
	case c.RemoveSSHKey != nil:
		return c.RemoveSSHKey.User
	case c.CreateAPIToken != nil:
		return c.CreateAPIToken.User
	}
	return c.RemoveUser
}

// keepsOIDC refuses a new OIDC name. All tenants share one identity provider, so it could be anybody's.
func keepsOIDC(exists bool, old, now string) Result {
	if now != "" && !(exists && now == old) {
		return fail(fabric.Denied, "only an admin of the hub can set an OIDC name")
	}
	return Result{}
}

func firstFailure(all ...Result) Result {
	for _, r := range all {
		if r.Code != fabric.OK {
			return r
		}
	}
	return Result{}
}

// owned is a record with its name and tenant.
type owned interface{ owner() (name, tenant string) }

func (u User) owner() (name, tenant string)  { return u.Name, u.Tenant }
func (g Group) owner() (name, tenant string) { return g.Name, g.Tenant }
func (k Key) owner() (name, tenant string)   { return k.Access, k.Tenant }

// admitRecord checks that a user, group or key keeps its tenant, or is new in a tenant that has room for it.
func admitRecord[T owned](v kv.View, kind byte, what string, record T, limit int) Result {
	name, tenant := record.owner()
	tenantOf := func(r T) string { _, tenant := r.owner(); return tenant }
	if old, exists := get[T](v, kind, name); exists && tenantOf(old) != tenant {
		return nameTaken(what, name)
	} else if exists || tenant == "" {
		return Result{}
	}
	if _, ok := GetTenant(v, tenant); !ok {
		return noTenant(tenant)
	}
	return tenantRoom(list[T](v, kind), what, limit, func(r T) bool { return tenantOf(r) == tenant })
}

// tenantRoom refuses one more record if the tenant has its limit of them.
func tenantRoom[T any](all iter.Seq[T], what string, limit int, own func(T) bool) Result {
	n := 0
	for r := range all {
		if own(r) {
			n++
		}
	}
	if n >= limit {
		return fail(fabric.NoSpace, "a tenant can have at most %d %ss", limit, what)
	}
	return Result{}
}

func admitPortal(v kv.View, p *Portal) Result {
	tenant := TenantOf(v, p.Namespace)
	if tenant == "" {
		return Result{}
	}
	own := map[string]bool{}
	for _, n := range TenantNamespaces(v, tenant) {
		own[n.Info.Name] = true
	}
	return tenantRoom(Portals(v), "portal", MaxTenantPortals, func(o Portal) bool { return own[o.Namespace] && o.Name != p.Name })
}

func admitAPIToken(v kv.View, tenant string) Result {
	if tenant == "" {
		return Result{}
	}
	own := map[string]bool{}
	for u := range Users(v) {
		own[u.Name] = u.Tenant == tenant
	}
	return tenantRoom(APITokens(v), "token", MaxTenantTokens, func(t APIToken) bool { return own[t.User] })
}

// admitSMBUser refuses a user with an SMB password whose uid another tenant uses for SMB. Samba knows users by their
// uid, so one of the two would be locked out.
func admitSMBUser(v kv.View, u *User) Result {
	if u.NTHash == "" || u.UID == nil {
		return Result{}
	}
	for other := range Users(v) {
		if other.Tenant != u.Tenant && other.NTHash != "" && other.UID != nil && *other.UID == *u.UID {
			return fail(fabric.Exist, "uid %d is taken for SMB outside the user's tenant; choose another", *u.UID)
		}
	}
	return Result{}
}

// NamedTenant returns the tenant of the namespace, user, group or key that the command sets, or "".
func (c *Command) NamedTenant() string {
	switch {
	case c.CreateNamespace != nil:
		return c.CreateNamespace.Tenant
	case c.SetUser != nil:
		return c.SetUser.Tenant
	case c.SetGroup != nil:
		return c.SetGroup.Tenant
	case c.SetKey != nil:
		return c.SetKey.Tenant
	}
	return ""
}
