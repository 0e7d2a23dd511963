package system

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Kinds of records.
const (
	kindTenant      byte = 'T'
	kindFormerNames byte = 'N' // by tenant; without a name for the hub's own
)

// Limits of tenants. Those of one tenant keep it from filling a table that all share.
const (
	MaxTenants       = 256
	MaxTenantUsers   = 512
	MaxTenantGroups  = 128
	MaxTenantKeys    = 512
	MaxTenantPortals = 512
	MaxTenantTokens  = 1024 // including sessions

	DefaultWeight = 100 // also that of the namespaces without a tenant, together
	MaxWeight     = 10_000
)

// Tenant owns namespaces, users, groups and S3 keys. What has no tenant belongs to the hub itself.
type Tenant struct {
	Name string
	// Created tells it from an earlier tenant of that name. Apply sets it.
	Created       fabric.Time
	MaxBytes      int64 `json:",omitempty"` // bounds the sum of its namespaces' quotas; 0: no limit
	MaxNamespaces int   `json:",omitempty"` // 0: no limit
	// Weight sets its share of a spoke's cache and link, relative to the other tenants there.
	Weight int
}

// ID identifies the tenant among all that the hub has had. It names the tenant's keys in the bucket.
func (t *Tenant) ID() uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", t.Name, int64(t.Created)))
	return binary.BigEndian.Uint64(sum[:])
}

// Allotment records the quota of the root of a tenant's namespace.
type Allotment struct {
	Namespace string
	Bytes     int64 `json:",omitempty"` // 0: it has none
}

// Tenants lists the tenants by name.
func Tenants(v kv.View) iter.Seq[Tenant] { return list[Tenant](v, kindTenant) }

// GetTenant reads one tenant.
func GetTenant(v kv.View, name string) (Tenant, bool) { return get[Tenant](v, kindTenant, name) }

// TenantNamespaces lists the namespaces of a tenant by name.
func TenantNamespaces(v kv.View, tenant string) []Namespace {
	return slices.DeleteFunc(slices.Collect(Namespaces(v)), func(n Namespace) bool { return n.Tenant != tenant })
}

// TenantOf returns the tenant of a namespace. It is "" for one that has none or does not exist.
func TenantOf(v kv.View, namespace string) string {
	n, _ := GetNamespace(v, namespace)
	return n.Tenant
}

func noTenant(name string) Result { return fail(fabric.NotExist, "tenant %.80q does not exist", name) }

func setTenant(v kv.View, t *Tenant, now fabric.Time) Result {
	if code := checkName(t.Name); code != fabric.OK {
		return fail(code, "a tenant's name must be 3 to %d characters from a-z, 0-9 and -, with no - at either end; got %.80q",
			MaxName, t.Name)
	}
	if t.MaxBytes < 0 || t.MaxNamespaces < 0 {
		return fail(fabric.Invalid, "a tenant's limits cannot be negative")
	}
	if t.Weight < 1 || t.Weight > MaxWeight {
		return fail(fabric.Invalid, "a tenant's weight must be from 1 to %d, got %d", MaxWeight, t.Weight)
	}
	if r := t.fits(TenantNamespaces(v, t.Name)); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindTenant, t.Name, MaxTenants); !ok {
		return r
	}
	old, _ := GetTenant(v, t.Name)
	t.Created = cmp.Or(old.Created, now)
	v.Set(key(kindTenant, t.Name), encode(t))
	return Result{}
}

// fits checks that the tenant's limits allow it to have these namespaces.
func (t *Tenant) fits(all []Namespace) Result {
	if t.MaxNamespaces > 0 && len(all) > t.MaxNamespaces {
		return fail(fabric.Quota, "tenant %s would have %d namespaces, and its limit is %d", t.Name, len(all), t.MaxNamespaces)
	}
	left := t.MaxBytes
	for i := 0; t.MaxBytes > 0 && i < len(all); i++ {
		if all[i].Bytes == 0 {
			return fail(fabric.Quota, "namespace %s needs a quota of bytes, because tenant %s is limited to %d",
				all[i].Info.Name, t.Name, t.MaxBytes)
		}
		if left -= all[i].Bytes; left < 0 {
			return fail(fabric.Quota, "the quotas of the namespaces of tenant %s would add up to more than its limit of %d bytes",
				t.Name, t.MaxBytes)
		}
	}
	return Result{}
}

// admitNamespace checks that a new or changed namespace is within the limits of its tenant, if it has one.
func admitNamespace(v kv.View, n *Namespace) Result {
	t, ok := GetTenant(v, n.Tenant)
	switch {
	case n.Bytes < 0:
		return fail(fabric.Invalid, "a quota cannot be negative")
	case n.Tenant == "":
		return Result{}
	case !ok:
		return noTenant(n.Tenant)
	}
	others := slices.DeleteFunc(TenantNamespaces(v, n.Tenant), func(o Namespace) bool { return o.Info.Name == n.Info.Name })
	return t.fits(append(others, *n))
}

func setAllotment(v kv.View, a *Allotment) Result {
	n, _ := GetNamespace(v, a.Namespace)
	if n.Tenant == "" {
		return fail(fabric.NotExist, "no tenant has a namespace called %.80q", a.Namespace)
	}
	n.Bytes = a.Bytes
	r := admitNamespace(v, &n)
	if r.Code == fabric.OK {
		v.Set(key(kindNamespace, a.Namespace), encode(n))
	}
	return r
}

// removeTenant also removes the tenant's users, groups and keys.
func removeTenant(v kv.View, name string) Result {
	var names []string
	for _, n := range TenantNamespaces(v, name) {
		names = append(names, n.Info.Name)
	}
	if len(names) > 0 {
		return fail(fabric.NotEmpty, "it has %d namespaces (%.200s); remove them first", len(names), strings.Join(names, ", "))
	}
	users := map[string]bool{}
	for _, u := range slices.Collect(Users(v)) {
		if users[u.Name] = u.Tenant == name; u.Tenant == name {
			remove(v, kindUser, u.Name)
		}
	}
	removeAPITokens(v, func(t *APIToken) bool { return users[t.User] })
	for _, g := range slices.Collect(Groups(v)) {
		if g.Tenant == name {
			remove(v, kindGroup, g.Name)
		}
	}
	for _, k := range slices.Collect(Keys(v)) {
		if k.Tenant == name {
			remove(v, kindKey, k.Access)
		}
	}
	former, _ := get[formerNames](v, kindFormerNames, name)
	reserveNames(v, "", former.Names...)
	remove(v, kindFormerNames, name)
	return remove(v, kindTenant, name)
}

// tenantRoles turns the roles of a tenant's user into roles in the tenant's namespaces, so that none of them counts in
// the whole hub. whole is the highest role that was not bound to a namespace, or "".
func tenantRoles(v kv.View, tenant string, roles Roles) (bound Roles, whole Role) {
	highest := func(namespace string) (role Role) {
		for _, b := range roles {
			if (b.Namespace == "" || b.Namespace == namespace) && b.Role.rank() > role.rank() {
				role = b.Role
			}
		}
		return role
	}
	for _, n := range TenantNamespaces(v, tenant) {
		if role := highest(n.Info.Name); role != "" {
			bound = append(bound, RoleBinding{role, n.Info.Name})
		}
	}
	return bound, highest("")
}
