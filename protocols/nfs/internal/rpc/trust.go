package rpc

import (
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
)

// Trust says which IDs the calls of a connection may claim. The zero value allows any.
type Trust struct {
	// Limit, if set, says why the connection may claim only the IDs of User.
	Limit string
	// User is the ordinary user who has opened the connection, with all groups in Groups. If it is nil, every claim is refused.
	User *fabric.Cred
}

// allows reports whether a call may have a credential.
func (t *Trust) allows(claim *fabric.Cred) bool {
	if t.Limit == "" || t.User == nil {
		return t.Limit == ""
	}
	isForeign := func(gid uint32) bool { return !slices.Contains(t.User.Groups, gid) }
	isOwn := claim.UID == t.User.UID && !isForeign(claim.GID) && !slices.ContainsFunc(claim.Groups, isForeign)
	return isOwn || claim.UID == squash.Anonymous && claim.GID == squash.Anonymous && len(claim.Groups) == 0
}

// connTrust is the Trust of a connection.
type connTrust struct {
	Trust
	logged sync.Once // of the first refusal
}

// believes reports whether a call may have a credential, and logs the first that may not.
func (c *Conn) believes(claim *fabric.Cred) bool {
	if c.trust.allows(claim) {
		return true
	}
	c.trust.logged.Do(func() {
		c.s.log.Warn("nfs: client refused; to believe its IDs, add its address to spoke.nfs.unprivileged_clients",
			"client", c.Net.RemoteAddr(), "uid", claim.UID, "gid", claim.GID, "why", c.trust.Limit)
	})
	return false
}

// IsOrdinaryUser reports whether the request comes from a user who may act only as themselves.
func (r *Request) IsOrdinaryUser() bool { return r.Conn != nil && r.Conn.trust.User != nil }
