package nfs

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
)

// firstOrdinaryPort is the lowest port that a client's ordinary users are taken to be able to bind.
const firstOrdinaryPort = 1024

// judge decides whose IDs are believed. NFS has no proof of them, so that takes the word of a client's root.
type judge struct {
	exempt []netip.Prefix
	groups GroupSource // may be nil
	self   uint32      // the server's user, who can read all that it serves anyway
	// firstLocalPort is firstOrdinaryPort for this machine. Containers often let anybody bind any port.
	firstLocalPort uint16
	ownerOf        func(client, server netip.AddrPort) (uid uint32, err error)
}

func newJudge(cfg Config) *judge {
	return &judge{
		exempt: cfg.UnprivilegedClients, groups: cfg.LocalGroups, self: uint32(os.Geteuid()),
		firstLocalPort: min(unprivilegedPortStart(), firstOrdinaryPort), ownerOf: socketOwner,
	}
}

// trust says which IDs a connection may claim.
func (j *judge) trust(ctx context.Context, c net.Conn) rpc.Trust {
	remote, isTCP := c.RemoteAddr().(*net.TCPAddr)
	local, _ := c.LocalAddr().(*net.TCPAddr)
	if !isTCP { // within the process
		return rpc.Trust{}
	}
	client, server := plainAddr(remote.AddrPort()), plainAddr(local.AddrPort())
	isLocal := client.Addr().IsLoopback() || client.Addr() == server.Addr()
	switch {
	case slices.ContainsFunc(j.exempt, func(n netip.Prefix) bool { return n.Contains(client.Addr()) }):
		return rpc.Trust{}
	case client.Port() < j.firstLocalPort, !isLocal && client.Port() < firstOrdinaryPort:
		return rpc.Trust{}
	case !isLocal:
		return rpc.Trust{Limit: "its port is not privileged, as with noresvport, a proxy or a client in user space"}
	}
	uid, err := j.ownerOf(client, server)
	if err != nil {
		return rpc.Trust{Limit: fmt.Sprint("its port is not privileged, and its user is unknown: ", err)}
	}
	return j.trustUser(ctx, uid)
}

// trustUser says which IDs a user of this machine may claim.
func (j *judge) trustUser(ctx context.Context, uid uint32) rpc.Trust {
	if uid == 0 || uid == j.self {
		return rpc.Trust{}
	}
	user := &fabric.Cred{UID: uid, Groups: []uint32{uid}} // for one without an account
	if j.groups != nil {
		ctx, cancel := context.WithTimeout(ctx, fabric.Stuck)
		defer cancel()
		switch groups, err := j.groups.GroupsOf(ctx, uid); {
		case err == nil:
			user.Groups = groups
		case fabric.CodeOf(err) != fabric.NotExist:
			return rpc.Trust{Limit: fmt.Sprintf("its port is not privileged, and the groups of its user %d are unknown: %v", uid, err)}
		}
	}
	return rpc.Trust{User: user, Limit: fmt.Sprintf("its port is not privileged, so it must be user %d, in %v", uid, user.Groups)}
}

// plainAddr returns an address without a zone, and one of IPv4 in that form.
func plainAddr(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}
