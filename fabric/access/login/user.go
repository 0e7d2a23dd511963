// Package login signs the hub's users in to a spoke's front ends.
//
// The hub announces the users and the IDs of their credentials, but keeps the hashes of passwords and API tokens. A
// spoke matches SSH keys by itself, and asks the hub about everything else. A session lasts while the hub announces its
// user and its credential.
package login

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
)

// User is somebody who may use files. It is immutable.
type User struct {
	Name    string
	UID     uint32
	GIDs    []uint32  // the primary group first
	Portals []string  // the only ones that the user sees; empty means all
	Expires time.Time // zero: never
	Home    string    // where sessions begin, as /PORTAL/DIR; may be empty
	// Namespaces, if there are any, have all portals that the user sees.
	Namespaces []string
	// ReadOnly users cannot change files.
	ReadOnly bool
	// Credentials has the fingerprints of the user's SSH keys, and the IDs of the password and the API tokens.
	Credentials []string
	// NTHash is the hash of the user's SMB password in upper-case hexadecimal, or empty.
	NTHash string
	// Tenant is that of all portals that the user sees, or empty if they have none.
	Tenant string

	// signedIn is set for the user of a Session, and reports whether that still holds.
	signedIn func() bool
}

// Sees reports whether the user may use a portal with a protocol.
func (u *User) Sees(p fabric.Portal, protocol string) bool {
	policy := p.Policy()
	return u.admittedBy(&policy, protocol) && (len(u.Portals) == 0 || slices.Contains(u.Portals, p.Name()))
}

func (u *User) admittedBy(policy *fabric.Policy, protocol string) bool {
	hasRole := len(u.Namespaces) == 0 || slices.Contains(u.Namespaces, policy.Namespace)
	return hasRole && policy.Tenant == u.Tenant && policy.Allows(protocol)
}

// Permit returns the fabric.Cred.Permit of a user who has entered a portal as who. It ends open files and transfers
// as soon as the user's session ends, or the portal no longer admits the user with that identity.
func (u *User) Permit(who fabric.Cred, protocol string) func(*fabric.Policy) bool {
	return func(policy *fabric.Policy) bool {
		now := u.Cred(*policy)
		return u.admittedBy(policy, protocol) && now.UID == who.UID && now.GID == who.GID && (u.signedIn == nil || u.signedIn())
	}
}

// Cred returns the user's identity in a portal, squashed as its policy says. Groups beyond fabric.MaxGroups are left out.
func (u *User) Cred(p fabric.Policy) fabric.Cred {
	c := fabric.Cred{UID: u.UID, GID: squash.Nobody}
	if len(u.GIDs) > 0 {
		c.GID = u.GIDs[0]
		c.Groups = u.GIDs[1:min(len(u.GIDs), 1+fabric.MaxGroups)]
	}
	c = squash.Apply(c, &p)
	c.ReadOnly = u.ReadOnly
	return c
}

// SameRights reports whether two versions of a user may do the same.
func (u *User) SameRights(v *User) bool {
	return u.Tenant == v.Tenant && u.UID == v.UID && u.ReadOnly == v.ReadOnly &&
		slices.Equal(u.GIDs, v.GIDs) && slices.Equal(u.Portals, v.Portals) && slices.Equal(u.Namespaces, v.Namespaces)
}

func expired(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }
