package system

import (
	"cmp"
	"slices"
)

// Role is a set of permissions in the admin API. Each role includes the ones before it.
type Role string

// The roles.
const (
	Viewer   Role = "viewer"   // reads settings and status
	Operator Role = "operator" // also does routine work, such as snapshots, quotas and warming
	Admin    Role = "admin"    // also controls access, and reads and writes files
)

// rank orders the roles. It is 0 for an unknown one.
func (r Role) rank() int { return 1 + slices.Index([]Role{Viewer, Operator, Admin}, r) }

// Valid reports whether r is one of the roles.
func (r Role) Valid() bool { return r.rank() > 0 }

// RoleBinding gives a role in one namespace, or in the whole hub if Namespace is empty.
type RoleBinding struct {
	Role      Role   `json:"role"`
	Namespace string `json:"namespace,omitempty"`
}

// String returns ROLE or ROLE:NAMESPACE.
func (b RoleBinding) String() string {
	if b.Namespace == "" {
		return string(b.Role)
	}
	return string(b.Role) + ":" + b.Namespace
}

// Roles is everything that somebody may do.
type Roles []RoleBinding

// Allow reports whether the roles include role in a namespace. The empty namespace stands for the whole hub.
func (rs Roles) Allow(role Role, namespace string) bool {
	return role.Valid() && slices.ContainsFunc(rs, func(b RoleBinding) bool {
		return b.Role.rank() >= role.rank() && (b.Namespace == "" || b.Namespace == namespace)
	})
}

// AllowSomewhere reports whether the roles include role in the whole hub or in any namespace.
func (rs Roles) AllowSomewhere(role Role) bool {
	return slices.ContainsFunc(rs, func(b RoleBinding) bool { return rs.Allow(role, b.Namespace) })
}

// Intersect returns the roles that allow what both rs and limit allow.
func (rs Roles) Intersect(limit Roles) (both Roles) {
	for _, a := range rs {
		for _, b := range limit {
			if a.Namespace != "" && b.Namespace != "" && a.Namespace != b.Namespace {
				continue
			}
			lower := RoleBinding{a.Role, cmp.Or(a.Namespace, b.Namespace)}
			if b.Role.rank() < a.Role.rank() {
				lower.Role = b.Role
			}
			if !both.Allow(lower.Role, lower.Namespace) {
				both = append(both, lower)
			}
		}
	}
	return both
}

// without returns the roles that are not bound to a namespace, and reports whether there were others.
func (rs Roles) without(namespace string) (Roles, bool) {
	left := slices.DeleteFunc(slices.Clone(rs), func(b RoleBinding) bool { return b.Namespace == namespace })
	return left, len(left) < len(rs)
}
