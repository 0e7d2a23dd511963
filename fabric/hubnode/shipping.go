package hubnode

import (
	"context"
	"path"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// ErrHandover comes from Hub.Failed when the operator has asked for a planned switch. The caller closes the colocated
// spoke, and calls Hub.HandOver.
var ErrHandover = systemgroup.ErrHandover

// openShipping connects the node to its standby, and refuses to start a hub that was replaced.
func (h *Hub) openShipping(ctx context.Context) error {
	err := h.shipping.Open(ctx, shipping.Node{
		System: h.shippedSystem(), Owned: h.bucket.owned, Stored: h.bucket.stored, Plain: h.bucket.plain,
		CA: h.ca, Joined: h.cluster.self.Joined, ServeAll: h.opener.serveAll,
		Namespaces:   func() []shipping.Group { return shippedOf(h.namespaces) },
		RaiseVersion: h.system.RaiseVersion, Backup: h.backups.Save, Fail: h.life.fail, Rollbacks: h.bucket.rollbacks,
	})
	if err == nil {
		h.life.run("go on serving", h.shipping.Fence.Watch)
		h.life.run("write to the standby", h.shipping.Pulse)
	}
	return err
}

func shippedAs(g *raftgroup.Group, stream, dir string) shipping.Group {
	return shipping.Group{Stream: stream, Dir: dir, Log: g.Log, State: g.State, Propose: g.Propose, Sync: g.Sync, SaveState: g.Checkpoint}
}

func (h *Hub) shippedSystem() shipping.Group {
	return shippedAs(h.system.Group, replica.System, "system")
}

func shippedNamespace(s *serving.Namespace) shipping.Group {
	g := shippedAs(s.Group, hubbucket.PackPrefix(s.Info), path.Join("namespaces", s.LocalName))
	g.Namespace = s.Info.Name
	g.ExpireIfSilent = s.Engine.ExpireIfSilent
	g.PutBlobs = func(ctx context.Context, blobs []storage.Blob) error {
		return s.Packs.PutFor(ctx, storage.Scrub, pack.Owner{}, blobs)
	}
	return g
}

func shippedOf(set *serving.Set) (all []shipping.Group) {
	for _, s := range set.All() {
		all = append(all, shippedNamespace(s))
	}
	return all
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
