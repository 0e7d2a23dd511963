package shipping

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file keeps a hub that has gone back in time from destroying the later changes in its standby's bucket.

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

// compareStreams records those of the groups' streams that have changes which the hub lacks.
func (sh *Service) compareStreams(ctx context.Context, r replica.Replica, groups ...*raftgroup.Group) error {
	for _, g := range groups {
		newest, err := r.Stream(g.Stream).Newest(ctx)
		if err != nil {
			return err
		}
		lost, err := g.HasLost(ctx, newest)
		if err == nil && (lost || restoredAfter(g, newest)) {
			err = sh.node.Bucket.Rollbacks.Record(ctx, hubbucket.NewerStandby(g.Stream, newest.Appended))
		}
		if err != nil {
			return err
		}
	}
	return nil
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
	return sh.compareStreams(ctx, r, append(sh.node.Namespaces.Groups(), sh.node.System.Group)...)
}

// mayDiscard implements replica.Shipper.MayDiscard. The system group's stream counts for every group, because old settings
// may bar a namespace from the standby, or fail to.
func (sh *Service) mayDiscard(ctx context.Context, r replica.Replica, g *raftgroup.Group) error {
	if err := sh.compareStreams(ctx, r, g, sh.node.System.Group); err != nil {
		return err
	}
	if err := sh.node.Bucket.Rollbacks.Refresh(ctx); err != nil {
		return err
	}
	if err := sh.node.Bucket.Rollbacks.Unconfirmed(); err != nil {
		return fmt.Errorf("%w; to keep the standby's newer changes, stop this hub and promote the standby; "+
			"to discard them, run 'spokefs hub confirm'", err)
	}
	return nil
}
