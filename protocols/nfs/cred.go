package nfs

import (
	"net"
	"net/netip"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// admits reports whether a portal may be used over NFS from an address.
func admits(p *fabric.Policy, from netip.Addr) bool {
	if len(p.Protocols) > 0 && !slices.Contains(p.Protocols, "nfs") {
		return false
	}
	if len(p.Clients) == 0 {
		return from.IsLoopback()
	}
	return slices.ContainsFunc(p.Clients, func(n netip.Prefix) bool { return n.Contains(from) })
}

// outdated reports whether a portal that was kept from an earlier call no longer serves NFS. Its name may show another tree.
func outdated(p fabric.Portal) bool { return !p.Policy().Allows("nfs") }

// admitted reports whether a portal accepts calls from this request's address and port.
func (r *request) admitted(p *fabric.Policy) bool {
	return admits(p, r.from) && (!p.PrivilegedPorts || r.conn != nil && r.conn.privileged)
}

// origin describes the caller for the access audit.
func (r *request) origin() fabric.Origin {
	return fabric.Origin{Protocol: "nfs", UID: r.who.UID, Client: r.from}
}

// refuse records that the client is not admitted to a portal, and returns the error for that.
func (r *request) refuse(p fabric.Portal, path string) error {
	fabric.RecordAccess(p, r.origin(), fabric.ActionConnect, path, "client not allowed")
	return fabric.Denied
}

func isPrivileged(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.Port < 1024
}
