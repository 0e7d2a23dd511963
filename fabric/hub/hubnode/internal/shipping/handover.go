package shipping

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

// colocatedTime is how long the spokes of the other hub nodes get to publish and close.
const colocatedTime = time.Minute

// repairTime bounds the last comparison of the two buckets, which may be too large to list.
const repairTime = 2 * time.Minute

// HandingOver reports whether the node must call HandOver in place of serving.
func (sh *Service) HandingOver() bool { return sh.Fence.handover.Load() }

// HandOver is the hub's side of a planned switch. The system group's leader seals all groups, and each node goes on shipping
// until the standby has claimed its place. If ctx ends first, the node continues at its next start.
func (sh *Service) HandOver(ctx context.Context) error {
	sh.slog.Info("handing over to the standby", "standby", sh.cfg.Standby.Address)
	var err error
	sealed := false
	for !sh.Fence.Replaced() {
		if isSealed(sh.node.System.State) {
			sh.Fence.closed.Store(true)
		}
		if _, ours, _ := sh.node.System.Log.Leading(); ours && !sealed {
			err = sh.sealAll(ctx)
			sealed = err == nil
			sh.Fence.sealErr.Store(new(err))
		}
		if !retry.Sleep(ctx, ShipEvery/4) {
			return fmt.Errorf("the standby has not taken over: check that it runs, and start this node again: %w", cmp.Or(err, ctx.Err()))
		}
	}
	sh.slog.Info("the standby has taken over")
	err = nil
	if sealed { // the standby has everything, unless the operator has forced a takeover meanwhile
		err = sh.Fence.inOwnBucket().Record(ctx, replica.Saved)
	}
	sh.SaveLostChanges(ctx)
	return err
}

// sealAll seals the system group first, so that no namespace is created meanwhile. It can be repeated.
func (sh *Service) sealAll(ctx context.Context) error {
	if !isSealed(sh.node.System.State) {
		if err := sh.prepareHandover(ctx); err != nil {
			return err
		}
	}
	if _, err := sh.node.System.Propose(ctx, []byte(replica.SealCommand)); err != nil {
		return err
	}
	sh.Fence.closed.Store(true)
	if err := sh.node.Namespaces.ServeAll(ctx); err != nil {
		return err
	}
	if err := sh.copyAccessAudits(ctx, sh.deps.Now().Add(-recentAudit)); err != nil {
		return err
	}
	for _, s := range sh.node.Namespaces.Groups() {
		if _, err := s.Propose(ctx, []byte(replica.SealCommand)); err != nil {
			return err
		}
	}
	return nil
}

// prepareHandover copies what no log names, while spokes are still served.
func (sh *Service) prepareHandover(ctx context.Context) error {
	brief, cancel := context.WithTimeout(ctx, colocatedTime)
	defer cancel()
	for slices.ContainsFunc(sh.node.Namespaces.All(), hasColocatedSession) && retry.Sleep(brief, ShipEvery/4) {
	}
	var shipper *replica.Shipper
	if all := sh.Shipments(); len(all) > 0 && all[0].group.Namespace == "" {
		shipper = all[0].Running()
	}
	if shipper == nil {
		return errors.New("the hub cannot update the standby's bucket")
	}
	return errors.Join(
		shipper.SaveBase(ctx), // it has the audit log of admin calls
		shipper.Copier.SyncKeys(ctx, shipper.Replica.Next()),
		sh.copyAccessAudits(ctx, time.Time{}),
		sh.repairCopy(ctx, shipper.Replica),
		sh.verifyCopy(ctx, shipper.Replica))
}

// repairCopy copies again the packs that the standby's bucket lacks, has with another size, or has reported as damaged.
func (sh *Service) repairCopy(ctx context.Context, r replica.Replica) error {
	brief, cancel := context.WithTimeout(ctx, repairTime)
	defer cancel()
	return sh.eachStream(func(g *raftgroup.Group) error {
		suspects := sh.reported(ctx, r, g, 0).BadPacks
		err := sh.standby.copier.Mirror(brief, g.Stream+"/", "", func(key string, alone bool) {
			if !alone {
				suspects = append(suspects, key)
			}
		})
		if brief.Err() != nil {
			sh.slog.Warn("the buckets were compared only in part; keep the old one until fsck has passed at the new hub",
				"namespace", g.Namespace)
			err = ctx.Err()
		}
		return errors.Join(err, sh.repair(ctx, g, suspects))
	})
}

// hasColocatedSession reports whether the spoke of a hub node may still publish to a namespace.
func hasColocatedSession(s *serving.Namespace) bool {
	v, done := s.State.View()
	sessions := slices.Collect(namespace.Sessions(v))
	done()
	found := false
	for _, session := range sessions {
		if namespace.SpokeOf(session.Node) == system.HomeSpoke {
			s.Engine.ExpireIfSilent(session.ID)
			found = true
		}
	}
	return found
}

func (sh *Service) copyAccessAudits(ctx context.Context, from time.Time) error {
	return sh.eachStream(func(g *raftgroup.Group) error { return sh.copyAccessAudit(ctx, g.Stream, from) })
}

// eachStream calls do for the namespaces that the standby may have, until it fails.
func (sh *Service) eachStream(do func(g *raftgroup.Group) error) error {
	for _, s := range sh.node.Namespaces.Groups() {
		if sh.Bars(s.Namespace) != "" {
			continue
		}
		if err := do(s); err != nil {
			return err
		}
	}
	return nil
}
