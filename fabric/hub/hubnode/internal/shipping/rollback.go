package shipping

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file keeps a hub that has gone back in time from destroying the later changes in its own log and in its standby's bucket.

// restoredAfter reports whether the group has begun an unconfirmed history since an entry was appended. That still shows
// when the log is truncated past the entry.
func restoredAfter(g *raftgroup.Group, id consensus.EntryID) bool {
	if g.Namespace == "" {
		return false
	}
	v, done := g.State.View()
	defer done()
	return id.Index > 0 && namespace.Restored(v) > fabric.Time(id.Appended)
}

// evidence names a stream whose last entry was appended at some time.
type evidence func(stream string, appended int64) hubbucket.Evidence

// compareStreams records those of the groups' streams that have changes which the hub lacks.
func (sh *Service) compareStreams(ctx context.Context, r replica.Replica, newer evidence, groups ...*raftgroup.Group) error {
	for _, g := range groups {
		newest, err := r.Stream(g.Stream).Newest(ctx)
		if err != nil {
			return err
		}
		lost, err := g.HasLost(ctx, newest)
		if err == nil && (lost || restoredAfter(g, newest)) {
			err = sh.node.Bucket.Rollbacks.Record(ctx, newer(g.Stream, newest.Appended))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CompareOwnLog is CompareStandby for the hub's own bucket.
func (sh *Service) CompareOwnLog(ctx context.Context) error {
	return sh.compareStreams(ctx, sh.ownLog(), hubbucket.NewerLog, append(sh.node.Namespaces.Groups(), sh.node.System.Group)...)
}

// CompareStandby records every stream that has changes which the hub lacks, so that one confirmation covers them all.
func (sh *Service) CompareStandby(ctx context.Context) error {
	if !sh.cfg.Standby.Enabled() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	r, err := sh.standby.attach(ctx)
	if err != nil {
		return err
	}
	return sh.compareStreams(ctx, r, hubbucket.NewerStandby, append(sh.node.Namespaces.Groups(), sh.node.System.Group)...)
}

// mayDiscard implements replica.Shipper.MayDiscard. The system group's stream counts for every group, because old settings
// may bar a namespace from the standby, or fail to.
func (sh *Service) mayDiscard(ctx context.Context, r replica.Replica, newer evidence, g *raftgroup.Group, toKeep string) error {
	if err := sh.compareStreams(ctx, r, newer, g, sh.node.System.Group); err != nil {
		return err
	}
	if err := sh.node.Bucket.Rollbacks.Refresh(ctx); err != nil {
		return err
	}
	if err := sh.node.Bucket.Rollbacks.Unconfirmed(); err != nil {
		return fmt.Errorf("%w; %s; to discard them, run 'spokefs hub confirm'", err, toKeep)
	}
	return nil
}
