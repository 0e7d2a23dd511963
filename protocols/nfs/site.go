package nfs

import (
	"context"
	"net"
	"net/netip"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// This file has what lets several servers share one address. See docs/internals/nfs-site.md.

// ClientHub records which node serves a client of version 4.
type ClientHub interface {
	// ClaimsClients reports whether a portal's hub supports ClaimClient. It must be quick.
	ClaimsClients(portal string) bool
	// ClaimClient makes this node the one that serves a client in a portal's namespace.
	ClaimClient(ctx context.Context, portal string, c fabric.SiteClient) (fabric.ClientClaim, error)
}

// Siblings are the other nodes of a site. Each node is known by a tag.
type Siblings interface {
	// Tag returns that of this node.
	Tag() uint32
	// Dial opens a connection that a node serves as if the client had opened it.
	Dial(ctx context.Context, node uint32, client net.Addr) (net.Conn, error)
	// Serves reports whether it is worth waiting for a node's replies. It may take a few seconds.
	Serves(node uint32) bool
	// TakeOrphans calls GiveOrphans at the nodes that it can reach, and joins the results.
	TakeOrphans(ctx context.Context, client netip.Addr, mount uint32) []byte
	// Writer returns the node that takes a client's unstable writes to a file; file is a hash of both. All nodes get the same
	// answer. failed is an earlier answer that has turned out not to serve, or 0. It may take a few seconds.
	Writer(file uint64, failed uint32) uint32
}

// ServeForwarded is Serve for the connections that other nodes open with Dial. The limits on memory and connections apply to
// them separately. Otherwise two nodes could each spend all memory on calls that wait for memory at the other.
func (s *Server) ServeForwarded(ctx context.Context, l net.Listener) error {
	return s.serve(ctx, s.forwarded, l)
}

// GiveOrphans hands over what the server knows of a client's unanswered requests, so that the client's new node does not
// carry them out a second time.
func (s *Server) GiveOrphans(client netip.Addr, mount uint32) []byte {
	return s.v4.GiveOrphans(client, mount)
}

// forwardToWriter reports whether another node has answered an unstable WRITE or a COMMIT of version 3. Each node has its own
// verifier, so a client that spread those calls would send its data again and again, even long after it has closed the file.
func (s *Server) forwardToWriter(r *vfs.Request, o *vfs.Object, handle []byte) bool {
	siblings := s.cfg.Siblings
	if siblings == nil || !s.rpc.Accepted(r.Request) || s.locks.Guards(r.From, o.Portal, o.Ino) {
		return false
	}
	r.Call.MayWait()
	file := xxh3.Hash(append(r.From.AsSlice(), handle...))
	var writer uint32
	for range 2 {
		if writer = siblings.Writer(file, writer); writer == siblings.Tag() {
			break
		}
		if r.Forward(siblings, writer) {
			return true
		}
	}
	return false
}
