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
	"github.com/spokefs/spokefs/internal/access/squash"
)

// User is somebody who may use files. It is immutable.
type User struct {
	Name    string
	UID     uint32
	GIDs    []uint32  // the primary group first
	Portals []string  // the only ones that the user sees; empty means all
	Expires time.Time // zero: never
	// Credentials has the fingerprints of the user's SSH keys, and the IDs of the password and the API tokens.
	Credentials []string
	// NTHash is the hash of the user's SMB password in upper-case hexadecimal, or empty.
	NTHash string
	// Tenant is that of all portals that the user sees, or empty if they have none.
	Tenant string
}

// Sees reports whether the user may use a portal with a protocol.
func (u *User) Sees(p fabric.Portal, protocol string) bool {
	policy := p.Policy()
	return policy.Tenant == u.Tenant && policy.Allows(protocol) && (len(u.Portals) == 0 || slices.Contains(u.Portals, p.Name()))
}

// Cred returns the user's identity in a portal, squashed as its policy says. Groups beyond fabric.MaxGroups are left out.
func (u *User) Cred(p fabric.Policy) fabric.Cred {
	c := fabric.Cred{UID: u.UID, GID: squash.Nobody}
	if len(u.GIDs) > 0 {
		c.GID = u.GIDs[0]
		c.Groups = u.GIDs[1:min(len(u.GIDs), 1+fabric.MaxGroups)]
	}
	return squash.Apply(c, &p)
}

// sameRights reports whether two versions of a user may do the same.
func (u *User) sameRights(v *User) bool {
	return u.Tenant == v.Tenant && u.UID == v.UID && slices.Equal(u.GIDs, v.GIDs) && slices.Equal(u.Portals, v.Portals)
}

func expired(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }
