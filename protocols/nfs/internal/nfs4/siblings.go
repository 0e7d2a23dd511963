package nfs4

import (
	"context"
	"encoding/binary"
	"net/netip"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// Siblings is nfs.Siblings.
type Siblings interface {
	rpc.Nodes
	Tag() uint32
	TakeOrphans(ctx context.Context, client netip.Addr, mount uint32) []byte
}

// tag returns the tag of this node, which is in the IDs of its sessions.
func (s *Server) tag() uint32 {
	if s.cfg.Siblings == nil {
		return 0
	}
	return s.cfg.Siblings.Tag()
}

// forward reports whether the node that has the compound's session has answered it. If that node does not, this one finds
// the session unknown, and the client starts again.
func (c *compound) forward() bool {
	if c.s.cfg.Siblings == nil {
		return false
	}
	first := c.In
	switch v4.NfsOpnum4(first.Uint32()) {
	case v4.OP_SEQUENCE, v4.OP_BIND_CONN_TO_SESSION, v4.OP_DESTROY_SESSION:
		node := decodeSessionID(&first).Node()
		return !first.Bad && node != c.s.tag() && c.Forward(c.s.cfg.Siblings, node)
	}
	return false
}

// orphan is how one of state4.Orphans travels between nodes.
type orphan struct {
	state4.RequestID
	Digest uint64
}

// GiveOrphans answers another node's TakeOrphans.
func (s *Server) GiveOrphans(client netip.Addr, mount uint32) (list []byte) {
	s.state.lock()
	defer s.state.unlock()
	for _, r := range s.state.orphans.Take(client, mount) {
		list, _ = binary.Append(list, binary.BigEndian, orphan{r.RequestID, r.Digest}) // it has a fixed size
	}
	return list
}

// gatherOrphansLocked starts to collect the requests that other nodes have refused because the client's last session was
// lost. The client is about to repeat them here.
func (s *Server) gatherOrphansLocked(v *visit) {
	if s.cfg.Siblings == nil || !isClosed(v.gathered) {
		return
	}
	gathered := make(chan struct{})
	v.gathered = gathered
	go func() {
		defer close(gathered)
		// The other nodes forget what they give, and the client's next visit would need it too.
		list := s.cfg.Siblings.TakeOrphans(context.WithoutCancel(v.ctx), v.client.Addr, v.client.Mount())
		orphans := make([]orphan, len(list)/binary.Size(orphan{}))
		binary.Decode(list, binary.BigEndian, orphans) // the list is long enough
		s.state.lock()
		defer s.state.unlock()
		for _, o := range orphans {
			s.state.orphans.Adopt(state4.Request{RequestID: o.RequestID, From: v.client.Addr, Digest: o.Digest})
		}
	}()
}
