package shipping

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
)

// This file writes each group's log to the hub's own bucket, so that a hub which loses all its disks loses only seconds.

func (sh *Service) ownLog() replica.Replica {
	return replica.OwnLog(sh.node.Bucket.Plain, sh.node.Bucket.Owned.Generation)
}

// keepOwnLog ships a group until ctx ends.
func (sh *Service) keepOwnLog(ctx context.Context, g *shippedGroup) {
	writing := sh.jobs.Track(jobs.Job{Name: "write the log to the bucket", Namespace: g.Namespace, Patience: uploadPatience})
	tidying := sh.jobs.Track(jobs.Job{Name: "tidy the log in the bucket", Namespace: g.Namespace, Patience: uploadPatience})
	defer writing.Forget()
	defer tidying.Forget()
	defer sh.ownLogs.Delete(g.Stream)
	sh.restartWithBackoff(ctx, func() (done bool) {
		shipper := sh.ownLogShipper(g)
		resume := func(ctx context.Context) error {
			if err := cmp.Or(sh.awaitVersion(ctx), g.Log.Barrier(ctx)); err != nil {
				return err
			}
			return shipper.Resume(ctx)
		}
		if writing.Attempt(ctx, resume) != nil {
			return false
		}
		sh.ownLogs.Store(g.Stream, shipper)
		repeat, wait := periodicTasks(ctx)
		repeat(ShipEvery, func(ctx context.Context) error { return writing.Attempt(ctx, shipper.Ship) })
		var schedule tidySchedule
		repeat(TidyEvery, func(ctx context.Context) error {
			if schedule.due(g.Applied(), 0, tidying.Failure() != "") {
				tidying.Attempt(ctx, func(ctx context.Context) error { return sh.tidyOwnLog(ctx, shipper) })
			}
			return nil
		})
		wait() // the tracker has the error
		return false
	})
}

// finishTime bounds how long a stop waits for the bucket to take the rest of the log.
const finishTime = 10 * time.Second

// Finish makes a hub of one node acknowledge no further change of files, and writes those that it has acknowledged to its bucket.
// The node's disks are then no longer needed.
func (sh *Service) Finish(ctx context.Context) error {
	sh.Fence.stopping.Store(true)
	ctx, cancel := context.WithTimeout(ctx, finishTime)
	defer cancel()
	var shipping errgroup.Group
	for _, shipper := range sh.ownLogs.Range {
		shipping.Go(func() error { return shipper.(*replica.Shipper).Ship(ctx) })
	}
	return shipping.Wait()
}

func (sh *Service) ownLogShipper(g *shippedGroup) *replica.Shipper {
	s := &replica.Shipper{
		Name: g.Stream, Group: g, Now: sh.deps.Now, Log: sh.slog.With("stream", g.Stream),
		MayDiscard: func(ctx context.Context) error {
			return sh.mayDiscard(ctx, sh.ownLog(), hubbucket.NewerLog, g.Group,
				"to get the newer changes back, stop this hub and restore it")
		},
	}
	return s.ForOwnLog(sh.ownLog())
}

// tidyOwnLog saves a base if one is due. The streams of removed namespaces stay while the hub may have gone back in time.
func (sh *Service) tidyOwnLog(ctx context.Context, s *replica.Shipper) error {
	if s.Name == replica.System && sh.node.Bucket.Rollbacks.Unconfirmed() == nil {
		if err := s.DropRemoved(ctx, sh.presentStreams); err != nil {
			return err
		}
	}
	return s.TidyOwnLog(ctx)
}
