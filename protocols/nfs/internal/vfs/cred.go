package vfs

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// The reasons for which a portal refuses a client.
var (
	errNotAdmitted         = &fabric.Error{Op: "mount", Code: fabric.Denied, Err: errors.New("see the portal's --clients and --protocols")}
	errNeedsPrivilegedPort = &fabric.Error{Op: "mount", Code: fabric.Denied, Err: errors.New("the portal has --privileged-ports")}
)

// Admits reports whether a portal may be used over NFS from an address.
func Admits(p *fabric.Policy, from netip.Addr) bool {
	if len(p.Protocols) > 0 && !slices.Contains(p.Protocols, "nfs") {
		return false
	}
	if len(p.Clients) == 0 {
		return from.IsLoopback()
	}
	return slices.ContainsFunc(p.Clients, func(n netip.Prefix) bool { return n.Contains(from) })
}

// Outdated reports whether a portal that was kept from an earlier call no longer serves NFS. Its name may show another tree.
func Outdated(p fabric.Portal) bool { return !p.Policy().Allows("nfs") }

// Admitted reports whether a portal accepts calls from this request's address and port.
func (r *Request) Admitted(p *fabric.Policy) bool {
	return Admits(p, r.From) && (!p.PrivilegedPorts || r.Conn != nil && isPrivileged(r.Conn.Net.RemoteAddr()))
}

// origin describes the caller for the access audit.
func (r *Request) origin() fabric.Origin {
	return fabric.Origin{Protocol: "nfs", UID: r.Who.UID, Client: r.From}
}

// Refuse records that the client is not admitted to a portal, and returns the error for that.
func (r *Request) Refuse(p fabric.Portal, path string) error {
	fabric.RecordAccess(p, r.origin(), fabric.ActionConnect, path, "client not allowed")
	if Admits(new(p.Policy()), r.From) {
		return errNeedsPrivilegedPort
	}
	return errNotAdmitted
}

// isPrivileged reports whether a port is one that only root can bind.
func isPrivileged(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.Port < 1024
}
