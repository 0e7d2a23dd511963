package fabric

import "time"

// Watcher names a registered Observer; 0 is nobody.
type Watcher uint32

// Cred is who calls. It is a value: front ends make one per request.
type Cred struct {
	UID    uint32
	GID    uint32
	Groups []uint32 // supplementary, at most MaxGroups; not changed after use
	// From is the observer that needs not be told of this call's changes (A14).
	From Watcher
	// Op is the front end's key for a request that may come again (A34); zero: none.
	Op [16]byte
	// Commit is when the caller needs its changes to be durable.
	Commit Commit
	// FailAfter stands in for Policy.FailAfter where that is 0; 0: the caller waits until the hub is back.
	FailAfter time.Duration
}

// Commit is what a protocol promises of durability (A23).
type Commit uint8

// The promises.
const (
	// CommitHub: names and attributes are durable at the hub when their change returns, data when Sync does,
	// whatever the portal says. That is S3.
	CommitHub Commit = iota
	// CommitReply: the same, but as durable as the portal says. That is NFSv3.
	CommitReply
	// CommitSync: names, attributes and data are as durable as the portal says when Sync returns. That is POSIX.
	CommitSync
)

// Root is the caller that mode bits do not bind.
func Root() Cred { return Cred{} }

// In says whether gid is among the caller's groups.
func (c *Cred) In(gid uint32) bool {
	if c.GID == gid {
		return true
	}
	for _, g := range c.Groups {
		if g == gid {
			return true
		}
	}
	return false
}

// May says which of want the mode bits of a grant the caller: owner, group, others, in POSIX's
// order. Root may all but execute a file that nobody may.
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

// Owns says whether the caller may do what only the owner may.
func (c *Cred) Owns(a *Attr) bool { return c.UID == 0 || c.UID == a.UID }

// SessionID names a spoke node's session with one group: random, never reused (A1). The zero
// value is the hub itself.
type SessionID [16]byte
