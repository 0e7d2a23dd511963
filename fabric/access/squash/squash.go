// Package squash maps a caller's identity as a portal's policy says, in the same way for every protocol.
package squash

import (
	"cmp"
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Nobody is the user and the group that root becomes by default.
const Nobody = 65534

// Anonymous is the user and the group of a request without credentials. It is no valid ID, so it owns no file.
const Anonymous = math.MaxUint32

// Apply returns the identity with which a caller uses a portal. User 65534 becomes the policy's squash user, and keeps
// its other groups. Unless the policy allows root, so does user 0, and group 0 becomes the squash group.
func Apply(c fabric.Cred, p *fabric.Policy) fabric.Cred {
	squashed := fabric.Cred{UID: cmp.Or(p.SquashUID, Nobody), GID: cmp.Or(p.SquashGID, Nobody)}
	if c.UID == 0 && !p.NoRootSquash {
		return squashed
	}
	if c.UID == Nobody {
		c.UID = squashed.UID
		if c.GID == Nobody {
			c.GID = squashed.GID
		}
	}
	if p.NoRootSquash {
		return c
	}
	out := fabric.Cred{UID: c.UID, GID: cmp.Or(c.GID, squashed.GID), Groups: slices.Clone(c.Groups)}
	for i, g := range out.Groups {
		out.Groups[i] = cmp.Or(g, squashed.GID)
	}
	return out
}
