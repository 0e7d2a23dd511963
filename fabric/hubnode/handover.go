package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// colocatedTime is how long the spokes of the other hub nodes get to publish and close.
const colocatedTime = time.Minute

// repairTime bounds the last comparison of the two buckets, which may be too large to list.
const repairTime = 2 * time.Minute

// HandingOver reports whether the node must call HandOver in place of serving.
func (h *Hub) HandingOver() bool { return h.fence.handover.Load() }

// HandOver is the hub's side of a planned switch. The system group's leader seals all groups, and each node goes on shipping
// until the standby has claimed its place. If ctx ends first, the node continues at its next start.
func (h *Hub) HandOver(ctx context.Context) error {
	h.slog.Info("handing over to the standby", "standby", h.cfg.Standby.Address)
	var err error
	sealed := false
	for !h.Replaced() {
		if h.system.sealed() {
			h.fence.closed.Store(true)
		}
		if _, ours, _ := h.system.log.Leading(); ours && !sealed {
			err = h.sealAll(ctx)
			sealed = err == nil
		}
		if !pause(ctx, shipEvery/4) {
			return fmt.Errorf("the standby has not taken over: check that it runs, and start this node again: %w", cmp.Or(err, ctx.Err()))
		}
	}
	h.slog.Info("the standby has taken over")
	if sealed {
		return h.fence.inOwnBucket().Record(ctx, replica.Saved)
	}
	return nil
}

// sealAll seals the system group first, so that no namespace is created meanwhile. It can be repeated.
func (h *Hub) sealAll(ctx context.Context) error {
	if !h.system.sealed() {
		if err := h.prepareHandover(ctx); err != nil {
			return err
		}
	}
	if _, err := h.system.propose(ctx, []byte(replica.SealCommand)); err != nil {
		return err
	}
	h.fence.closed.Store(true)
	if err := h.opener.serveAll(ctx); err != nil {
		return err
	}
	if err := h.copyAccessAudits(ctx, h.deps.Now().Add(-recentAudit)); err != nil {
		return err
	}
	for _, s := range h.namespaces.all() {
		if _, err := s.group.propose(ctx, []byte(replica.SealCommand)); err != nil {
			return err
		}
	}
	return nil
}

// prepareHandover copies what no log names, while spokes are still served.
func (h *Hub) prepareHandover(ctx context.Context) error {
	brief, cancel := context.WithTimeout(ctx, colocatedTime)
	defer cancel()
	for slices.ContainsFunc(h.namespaces.all(), h.hasColocatedSession) && pause(brief, shipEvery/4) {
	}
	var shipper *replica.Shipper
	if all := h.shipping.shipments.list(); len(all) > 0 && all[0].group.namespace == "" {
		shipper = all[0].running.Load()
	}
	if shipper == nil {
		return errors.New("the hub cannot update the standby's bucket")
	}
	return errors.Join(
		shipper.SaveBase(ctx), // it has the audit log of admin calls
		shipper.Copier.SyncKeys(ctx, shipper.Replica.Next()),
		h.copyAccessAudits(ctx, time.Time{}),
		h.repairCopy(ctx))
}

// repairCopy copies the packs that the standby's bucket has lost since the last sweep.
func (h *Hub) repairCopy(ctx context.Context) error {
	brief, cancel := context.WithTimeout(ctx, repairTime)
	defer cancel()
	err := h.eachStream(func(stream string) error { return h.standby.copier.Mirror(brief, stream+"/", "", nil) })
	if brief.Err() != nil {
		h.slog.Warn("the buckets were compared only in part; keep the old one until fsck has passed at the new hub")
		return ctx.Err()
	}
	return err
}

// hasColocatedSession reports whether the spoke of a hub node may still publish to a namespace.
func (h *Hub) hasColocatedSession(s *served) bool {
	v, done := s.group.state.View()
	sessions := slices.Collect(namespace.Sessions(v))
	done()
	found := false
	for _, session := range sessions {
		if namespace.SpokeOf(session.Node) == system.HomeSpoke {
			s.engine.ExpireIfSilent(session.ID)
			found = true
		}
	}
	return found
}

func (h *Hub) copyAccessAudits(ctx context.Context, from time.Time) error {
	return h.eachStream(func(stream string) error { return h.shipping.copyAccessAudit(ctx, stream, from) })
}

// eachStream calls do for the namespaces that the standby may have, until it fails.
func (h *Hub) eachStream(do func(stream string) error) error {
	for _, s := range h.namespaces.all() {
		if h.system.barsStandby(s.info.Name) != "" {
			continue
		}
		if err := do(packPrefix(s.info)); err != nil {
			return err
		}
	}
	return nil
}
