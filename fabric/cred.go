package fabric

import "slices"

import "time"

// Watcher identifies a registered Observer. 0 means none.
type Watcher uint32

// Cred identifies a caller. Front ends make one per request.
type Cred struct {
	UID    uint32
	GID    uint32
	Groups []uint32 // supplementary, at most MaxGroups; not changed after use
	// ReadOnly makes the FS refuse the caller's changes, as on a read-only portal.
	ReadOnly bool
	// From is the caller's own observer, which is not told of this call's changes.
	From Watcher
	// Op is the front end's key for a request that may be retransmitted, or zero.
	Op [16]byte
	// Commit is when the caller needs its changes to be durable.
	Commit Commit
	// FailAfter applies if Policy.FailAfter is 0. If both are 0, the caller waits until the hub is back.
	FailAfter time.Duration
	// Origin is set by a front end if the portal has Policy.Audit. Calls without it are the node's own, and are not recorded.
	Origin *Origin
	// Permit, if set, is asked with the portal's current policy at each call of the FS and of its open files, which
	// returns Denied if it says no. It must be cheap, and must not change the policy.
	Permit func(*Policy) bool
}

// Commit is the durability that a protocol promises.
type Commit uint8

// The promises.
const (
	// CommitHub makes names and attributes durable at the hub before their change returns, and data before Sync does,
	// whatever the portal says. S3 uses it.
	CommitHub Commit = iota
	// CommitReply is like CommitHub, but only as durable as the portal says. NFSv3 uses it.
	CommitReply
	// CommitSync makes names, attributes and data as durable as the portal says when Sync returns, as POSIX does.
	CommitSync
)

// Root returns the caller that mode bits do not restrict.
func Root() Cred { return Cred{} }

// In reports whether gid is among the caller's groups.
func (c *Cred) In(gid uint32) bool {
	if c.GID == gid {
		return true
	}
	return slices.Contains(c.Groups, gid)
}

// May returns the part of want that the mode bits of a give the caller. Root may do everything except execute a file
// without any execute bit.
func (c *Cred) May(a *Attr, want Perm) Perm {
	if c.UID == 0 {
		if a.Type != TypeDir && a.Mode&0o111 == 0 {
			return want &^ PermExec
		}
		return want
	}
	bits := a.Mode
	switch {
	case c.UID == a.UID:
		bits >>= 6
	case c.In(a.GID):
		bits >>= 3
	}
	return want & Perm(bits&7)
}

// Owns reports whether the caller may do what only the owner may.
func (c *Cred) Owns(a *Attr) bool { return c.UID == 0 || c.UID == a.UID }

// SessionID identifies a spoke node's session with one namespace. It is random and never reused. The zero value stands
// for the hub itself.
type SessionID [16]byte
