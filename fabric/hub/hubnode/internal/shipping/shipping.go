package shipping

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

// A leader ships its group's log every ShipEvery, and does the rest every TidyEvery unless the group is idle.
var ShipEvery, TidyEvery = time.Second, time.Minute

const (
	defaultSweep = 24 * time.Hour
	// uploadPatience allows for a large base on a slow link. The lag shows a stall much sooner.
	uploadPatience = 12 * time.Hour
	// recentAudit is how far back batches of the access audit are looked for. A sweep finds those that came later.
	recentAudit = 10 * time.Minute
	// compareTime is how long a confirmation waits for the standby's bucket.
	compareTime = time.Minute
)

// Run ships a group to the hub's own bucket and to the standby's whenever this node leads it, until ctx ends.
func (sh *Service) Run(ctx context.Context, group *raftgroup.Group) {
	log, ok := group.Log.(raftgroup.LogReader)
	if !ok {
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	whileLeading := func(checkpoint string, ship func(context.Context, *shippedGroup)) {
		g := &shippedGroup{env: sh.env, Group: group, LogReader: log, checkpoint: checkpoint}
		running.Go(func() { jobs.WhileLeading(ctx, g.Log, func(ctx context.Context) { ship(ctx, g) }) })
	}
	whileLeading("log", sh.keepOwnLog)
	if sh.cfg.Standby.Enabled() {
		whileLeading("standby", sh.runTerm)
	}
}

// runTerm ships a group, or keeps it out of the replica, until ctx ends or residency rules call for the other.
func (sh *Service) runTerm(ctx context.Context, g *shippedGroup) {
	if sh.Fence.Replaced() {
		<-ctx.Done()
		return
	}
	s := &Shipment{
		group: g, since: sh.deps.Now(), Barred: sh.Bars(g.Namespace),
		copying: sh.jobs.Track(jobs.Job{Name: "copy to the standby", Namespace: g.Namespace, Patience: uploadPatience}),
		tidying: sh.jobs.Track(jobs.Job{Name: "tidy the standby's bucket", Namespace: g.Namespace, Patience: uploadPatience}),
	}
	defer s.copying.Forget()
	defer s.tidying.Forget()
	defer sh.shipments.add(s)()
	ctx, cancel := context.WithCancel(ctx)
	var shipping sync.WaitGroup
	shipping.Go(func() { sh.keepShipping(ctx, s) })
	for sh.Bars(g.Namespace) == s.Barred && retry.Sleep(ctx, ShipEvery/4) {
	}
	cancel()
	shipping.Wait()
}

// keepShipping replaces each shipper that fails. It returns early once a barred namespace is out of the replica.
func (sh *Service) keepShipping(ctx context.Context, s *Shipment) {
	sh.restartWithBackoff(ctx, func() (done bool) {
		if s.copying.Attempt(ctx, func(ctx context.Context) error { return sh.resume(ctx, s) }) != nil {
			return false
		}
		if s.Barred == "" {
			sh.ship(ctx, s)
		}
		return s.Barred != ""
	})
}

// restartWithBackoff calls run until it is done or ctx ends.
func (sh *Service) restartWithBackoff(ctx context.Context, run func() (done bool)) {
	for wait := time.Duration(0); ; {
		began := sh.deps.Boot()
		if run() {
			return
		}
		if sh.deps.Boot().Sub(began) > TidyEvery {
			wait = 0
		}
		if !(retry.Backoff{First: ShipEvery / 4, Max: 5 * ShipEvery}).Wait(ctx, &wait) {
			return
		}
	}
}

// periodicTasks returns a function that starts a periodic task, and one that waits until any task has failed or ctx has ended.
func periodicTasks(ctx context.Context) (repeat func(every time.Duration, task func(context.Context) error), wait func() error) {
	tasks, ctx := errgroup.WithContext(ctx)
	return func(every time.Duration, task func(context.Context) error) {
		tasks.Go(func() (err error) {
			for err == nil && retry.Sleep(ctx, every) {
				err = task(ctx)
			}
			return cmp.Or(err, ctx.Err())
		})
	}, tasks.Wait
}

// resume gives a shipment a new shipper that has caught up, or deletes a barred namespace from the replica.
func (sh *Service) resume(ctx context.Context, s *Shipment) error {
	g := s.group
	if err := sh.awaitVersion(ctx); err != nil {
		return err
	}
	if sh.Bars(g.Namespace) != s.Barred { // this node's replica was behind
		return errors.New("the residency rule has changed")
	}
	r, err := sh.standby.attach(ctx)
	if err != nil {
		return err
	}
	if err := g.Log.Barrier(ctx); err != nil {
		return err
	}
	shipper := &replica.Shipper{
		Replica: r, Copier: sh.standby.copier, Name: g.Stream, Group: g, Now: sh.deps.Now, Log: sh.slog.With("stream", g.Stream),
		Repair: func(ctx context.Context, keys []string) error { return sh.repair(ctx, g.Group, keys) },
		MayDiscard: func(ctx context.Context) error {
			return sh.mayDiscard(ctx, r, hubbucket.NewerStandby, g.Group,
				"to keep the standby's newer changes, stop this hub and promote the standby")
		},
	}
	if s.Barred != "" {
		if err := shipper.LeaveOut(ctx, s.Barred); err != nil {
			return err
		}
		s.leftOut.Store(shipper)
		return nil
	}
	s.use(shipper)
	return shipper.Resume(ctx)
}

// ship runs a shipper that has resumed, until it fails.
func (sh *Service) ship(ctx context.Context, s *Shipment) {
	shipper := s.latest.Load()
	s.running.Store(shipper)
	defer s.running.Store(nil)
	repeat, wait := periodicTasks(ctx)
	repeat(ShipEvery, func(ctx context.Context) error { return s.copying.Attempt(ctx, shipper.Ship) })
	var schedule tidySchedule
	repeat(TidyEvery, func(ctx context.Context) error {
		asked := sh.reported(ctx, shipper.Replica, s.group.Group, replica.PulseEvery())
		disturbed := asked.DamagedBase != "" || len(asked.BadPacks) > 0 || s.tidying.Failure() != "" || sh.changesBesideLog(s.group.Group)
		if !schedule.due(s.group.Applied(), sh.lostPulses.Load(), disturbed) {
			return nil
		}
		err := s.tidying.Attempt(ctx, func(ctx context.Context) error {
			return errors.Join(shipper.ReplaceBase(ctx, asked.DamagedBase), shipper.Repair(ctx, asked.BadPacks), sh.Tidy(ctx, shipper))
		})
		if errors.Is(err, consensus.ErrGap) {
			s.tidying.Forget() // the next shipper closes the gap, or reports why it cannot
			return err
		}
		return nil // shipping goes on
	})
	if s.group.Namespace == "" {
		repeat(replica.FollowEvery, func(ctx context.Context) error {
			if report, err := sh.readReport(ctx, shipper.Replica, replica.PulseEvery()); err == nil { // else the last one grows old
				s.report.Store(&report)
				sh.deliverRecoveryKey(ctx, shipper.Replica, report.KeyRequest)
			}
			return nil
		})
	}
	wait() // the trackers have the error
}

// deliverRecoveryKey answers a standby's request, if there is one. The status shows a standby that goes on asking.
func (sh *Service) deliverRecoveryKey(ctx context.Context, r replica.Replica, request []byte) {
	if request == nil {
		return
	}
	if err := r.Deliver(ctx, request, []byte(sh.node.CA.RecoveryKey().Text())); err != nil && ctx.Err() == nil {
		sh.slog.Warn("cannot send the recovery key to the standby; will retry", "err", err)
	}
}

// awaitVersion returns once the hub serves, so that all nodes would follow a promotion.
func (sh *Service) awaitVersion(ctx context.Context) error {
	for !sh.node.System.Serves() {
		if !retry.Sleep(ctx, ShipEvery) {
			return ctx.Err()
		}
	}
	return sh.node.System.Sync(ctx)
}

// Tidy copies what no log names, and deletes what the replica no longer needs.
func (sh *Service) Tidy(ctx context.Context, s *replica.Shipper) error {
	if err := s.CheckBase(ctx); err != nil {
		return err
	}
	var err error
	if s.Name == replica.System {
		err = errors.Join(s.Copier.SyncKeys(ctx, s.Replica.Next()), s.DropRemoved(ctx, sh.presentStreams))
	} else {
		err = sh.copyAccessAudit(ctx, s.Name, sh.deps.Now().Add(-recentAudit))
	}
	return errors.Join(err, s.Tidy(ctx, cmp.Or(sh.cfg.Collect.Duration, defaultSweep)))
}

// presentStreams returns those of all namespaces that were created before the call and not removed.
func (sh *Service) presentStreams(ctx context.Context) (names []string, _ error) {
	if err := sh.node.System.Sync(ctx); err != nil {
		return nil, err
	}
	v, done := sh.node.System.State.View()
	defer done()
	for n := range system.Namespaces(v) {
		names = append(names, hubbucket.PackPrefix(n.Info))
	}
	return names, nil
}

// copyAccessAudit copies a namespace's marks, and its batches from some time on.
func (sh *Service) copyAccessAudit(ctx context.Context, stream string, from time.Time) error {
	store := accesslog.Store{Prefix: stream + maintenance.AccessAuditDir}
	return sh.standby.copier.Mirror(ctx, store.Prefix, store.KeyAt(from), nil)
}
