package shipping

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file keeps a hub that has gone back in time from destroying the later changes in its standby's bucket.

// HasLost reports whether the group's log lacks an entry that was committed before the call.
func (g Group) HasLost(ctx context.Context, id consensus.EntryID) (bool, error) {
	log, ok := g.Log.(LogReader)
	if !ok {
		return false, nil
	}
	if lacks, err := log.Lacks(id); !lacks {
		return false, err
	}
	if err := g.Sync(ctx); err != nil { // this node may only lag
		return false, err
	}
	return log.Lacks(id)
}

// restoredAfter reports whether the group has begun an unconfirmed history since an entry was appended. That still shows
// when the log is truncated past the entry.
func (g Group) restoredAfter(id consensus.EntryID) bool {
	if g.Namespace == "" {
		return false
	}
	v, done := g.State.View()
	defer done()
	return id.Index > 0 && namespace.Restored(v) > fabric.Time(id.Appended)
}

// compareStreams records those of the groups' streams that have changes which the hub lacks.
func (sh *Service) compareStreams(ctx context.Context, r replica.Replica, groups ...Group) error {
	for _, g := range groups {
		newest, err := r.Stream(g.Stream).Newest(ctx)
		if err != nil {
			return err
		}
		lost, err := g.HasLost(ctx, newest)
		if err == nil && (lost || g.restoredAfter(newest)) {
			err = sh.node.Rollbacks.Record(ctx, hubbucket.NewerStandby(g.Stream, newest.Appended))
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
	return sh.compareStreams(ctx, r, append(sh.node.Namespaces(), sh.node.System)...)
}

// mayDiscard implements replica.Shipper.MayDiscard. The system group's stream counts for every group, because old settings
// may bar a namespace from the standby, or fail to.
func (sh *Service) mayDiscard(ctx context.Context, r replica.Replica, g Group) error {
	if err := sh.compareStreams(ctx, r, g, sh.node.System); err != nil {
		return err
	}
	if err := sh.node.Rollbacks.Refresh(ctx); err != nil {
		return err
	}
	if err := sh.node.Rollbacks.Unconfirmed(); err != nil {
		return fmt.Errorf("%w; to keep the standby's newer changes, stop this hub and promote the standby; "+
			"to discard them, run 'spokefs hub confirm'", err)
	}
	return nil
}
