package node

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/site/nfspeers"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/protocols/nfs"
)

// nfsFront is a node's NFS server as a part of its site.
type nfsFront struct {
	server  *nfs.Server     // nil unless NFS is served
	peers   *nfspeers.Peers // also nil without [spoke.peer]
	drained atomic.Bool
}

// nfsNode implements nfspeers.Node.
type nfsNode struct {
	*spokenode.Remote
	front *nfsFront
}

func (n nfsNode) Drained() bool { return n.front.drained.Load() }

// describeRelief asks the other nodes only while this one would rather have no clients.
func (n *nfsFront) describeRelief(s *admin.Status) {
	lapsed := slices.ContainsFunc(s.Namespaces, func(ns admin.Namespace) bool { return ns.State == "lapsed" })
	drained := n.drained.Load()
	if n.peers == nil || !lapsed && !drained {
		return
	}
	if asked, able := n.peers.Others(); asked > 0 {
		s.NFSRelief = &admin.NFSRelief{Drained: drained, Nodes: able}
	}
}

// clientHub implements nfs.ClientHub.
type clientHub struct{ node *spokenode.Node }

func (h clientHub) ClaimsClients(portal string) bool {
	return h.node.Site.SpokeOf(portal) != nil
}

func (h clientHub) ClaimClient(ctx context.Context, portal string, c fabric.SiteClient) (fabric.ClientClaim, error) {
	s := h.node.Site.SpokeOf(portal)
	if s == nil {
		return nil, fabric.Stale
	}
	return s.ClaimClient(ctx, c)
}

// NFSClients implements ops.Node.
func (p *Process) NFSClients(ctx context.Context) ([]admin.NFSClient, error) {
	if p.nfs.server == nil {
		return nil, nil
	}
	return p.describeNFSClients(ctx, p.nfs.server.Clients()), nil
}

// EndNFSClients implements ops.Node.
func (p *Process) EndNFSClients(ctx context.Context, id admin.NFSClientID) ([]admin.NFSClient, error) {
	addr, err := netip.ParseAddr(id.Address)
	if err != nil {
		return nil, &fabric.Error{Op: "end an NFS client", Code: fabric.Invalid, Err: fmt.Errorf("%q is not an IP address", id.Address)}
	}
	if p.nfs.server == nil {
		return nil, nil
	}
	return p.describeNFSClients(ctx, p.nfs.server.EndClients(addr.Unmap(), id.Name)), nil
}

func (p *Process) describeNFSClients(ctx context.Context, clients []nfs.Client) (all []admin.NFSClient) {
	slices.SortFunc(clients, func(a, b nfs.Client) int { return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Name, b.Name)) })
	node := p.briefStatus(ctx).Node
	for _, c := range clients {
		all = append(all, admin.NFSClient{
			Node: node, Address: c.Addr.String(), Name: c.Name, Version: c.Version,
			Calls: c.Calls, Read: c.Read, Written: c.Written, Opens: c.Opens, Locks: c.Locks,
		})
	}
	return all
}
