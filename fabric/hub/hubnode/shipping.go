package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire"
)

// ErrHandover comes from Hub.Failed when the operator has asked for a planned switch. The caller closes the colocated
// spoke, and calls Hub.HandOver.
var ErrHandover = systemgroup.ErrHandover

// openShipping connects the node to its standby, and refuses to start a hub that was replaced.
func (h *Hub) openShipping(ctx context.Context) error {
	err := h.shipping.Open(ctx, shipping.Node{
		System: h.system, Namespaces: h.namespaces, Bucket: &h.bucket.Layers, CA: h.ca, Joined: h.cluster.self.Joined,
		Backup: h.backups.Save, Dial: h.dialSuccessor, Fail: h.life.fail,
	})
	if err == nil {
		h.life.run("go on serving", h.shipping.Fence.Watch)
		h.life.run("write to the standby", h.shipping.Pulse)
	}
	return err
}

// dialSuccessor uses a name of its own, because a node of the successor may have this node's.
func (h *Hub) dialSuccessor(addr string) (*wire.Client, error) {
	id, err := signOwnSpoke(h.ca, "replaced-hub")
	if err != nil {
		return nil, err
	}
	return wire.Dial(wire.Config{Speaks: h.cfg.Versions(), Dialer: h.deps.Dial}, identity.ClientTLS(id), addr)
}

// Replaced reports whether the node has learned that a standby has taken its hub's place.
func (h *Hub) Replaced() bool { return h.shipping.Fence.Replaced() }

// HandingOver reports whether the node must call HandOver in place of serving.
func (h *Hub) HandingOver() bool { return h.shipping.HandingOver() }

// HandOver is the hub's side of a planned switch. It returns once the standby has taken over. If ctx ends first, the node
// continues at its next start.
func (h *Hub) HandOver(ctx context.Context) error { return h.shipping.HandOver(ctx) }

// Proof implements wire.Fence.
func (g rpcHandler) Proof() string { return g.h.shipping.Fence.Proof() }

// CheckProof implements wire.Fence.
func (g rpcHandler) CheckProof(presented string) error {
	return g.h.shipping.Fence.CheckProof(presented)
}
