package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/access/accesslog"
	"github.com/spokefs/spokefs/internal/base/retry"
)

// A leader ships its group's log every shipEvery, and does the rest every tidyEvery.
var shipEvery, tidyEvery = time.Second, time.Minute

const (
	defaultSweep = 24 * time.Hour
	// recentAudit is how far back batches of the access audit are looked for. A sweep finds those that came later.
	recentAudit = 10 * time.Minute
)

// shipping copies the groups that this node leads to the standby's bucket. No change ever waits for it.
type shipping struct {
	*env
	standby *standbyBucket
	system  *systemGroup
	fence   *fence

	shipments shipments
}

func (sh *shipping) runSystem(ctx context.Context) {
	sh.run(ctx, &shippedGroup{group: sh.system.group, stream: replica.System, at: "system"})
}

func (sh *shipping) runNamespace(s *served) {
	at := path.Join("namespaces", s.localName)
	sh.run(s.ctx, &shippedGroup{group: s.group, stream: packPrefix(s.info), namespace: s.info.Name, at: at})
}

// run ships a group whenever this node leads it, until ctx ends.
func (sh *shipping) run(ctx context.Context, g *shippedGroup) {
	g.env = sh.env
	g.system = sh.system
	g.logReader, _ = g.log.(logReader)
	for sh.cfg.Standby.Enabled() && g.logReader != nil && !sh.fence.replaced.Load() && ctx.Err() == nil {
		_, ours, changed := g.log.Leading()
		if ours {
			sh.runTerm(ctx, g, changed)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// runTerm ships a group, or keeps it out of the replica, until its leader changes or residency rules call for the other.
func (sh *shipping) runTerm(ctx context.Context, g *shippedGroup, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	s := &shipment{group: g, since: sh.deps.Now(), barred: sh.system.barsStandby(g.namespace)}
	defer sh.shipments.add(s)()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var wait time.Duration
		for {
			began := sh.deps.Boot()
			err := sh.ship(ctx, s)
			if ctx.Err() != nil {
				return
			}
			s.shipError.note(sh.slog, g.stream, err)
			if sh.deps.Boot().Sub(began) > tidyEvery {
				wait = 0
			}
			if err == nil || !(retry.Backoff{First: shipEvery / 4, Max: 5 * shipEvery}).Wait(ctx, &wait) {
				return
			}
		}
	}()
	for ctx.Err() == nil && sh.system.barsStandby(g.namespace) == s.barred {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		case <-time.After(shipEvery / 4):
		}
	}
	cancel()
	<-ended
}

// barsStandby returns why a namespace must not be copied to the standby, or "".
func (sg *systemGroup) barsStandby(name string) string {
	v, done := sg.state.View()
	defer done()
	rule, _ := system.GetRule(v, name)
	return rule.Rule.Bars(sg.cfg.Standby.Labels())
}

// ship runs one shipper until it fails. It returns nil once a barred namespace is out of the replica.
func (sh *shipping) ship(ctx context.Context, s *shipment) error {
	g := s.group
	if err := sh.awaitVersion(ctx, g); err != nil {
		return err
	}
	if sh.system.barsStandby(g.namespace) != s.barred { // this node's replica was behind
		return errors.New("the residency rule has changed")
	}
	r, err := sh.standby.attach(ctx)
	if err != nil {
		return err
	}
	if err := g.log.Barrier(ctx); err != nil {
		return err
	}
	shipper := &replica.Shipper{
		Replica: r, Copier: sh.standby.copier, Name: g.stream, Group: g, Now: sh.deps.Now, Log: sh.slog.With("stream", g.stream),
	}
	if s.barred != "" {
		return shipper.LeaveOut(ctx, s.barred)
	}
	s.use(shipper)
	if err := shipper.Resume(ctx); err != nil {
		return err
	}
	s.shipError.note(sh.slog, g.stream, nil)
	s.running.Store(shipper)
	defer s.running.Store(nil)
	tasks, ctx := errgroup.WithContext(ctx)
	repeat := func(every time.Duration, task func(context.Context) error) {
		tasks.Go(func() (err error) {
			for err == nil && pause(ctx, every) {
				err = task(ctx)
			}
			return cmp.Or(err, ctx.Err())
		})
	}
	repeat(shipEvery, shipper.Ship)
	repeat(tidyEvery, func(ctx context.Context) error {
		err := sh.tidy(ctx, shipper)
		if errors.Is(err, consensus.ErrGap) || ctx.Err() != nil {
			return err
		}
		s.tidyError.note(sh.slog, g.stream, err) // shipping goes on
		return nil
	})
	if g.namespace == "" {
		repeat(followEvery, func(ctx context.Context) error {
			if report, err := r.ReadReport(ctx); err == nil { // else the last one grows old
				s.report.Store(&report)
			}
			return nil
		})
	}
	return tasks.Wait()
}

// awaitVersion returns once all nodes would follow a promotion. Only the system group's leader raises the version: that
// may have to wait for a namespace to stop, and so for its shipper.
func (sh *shipping) awaitVersion(ctx context.Context, g *shippedGroup) error {
	if g.namespace == "" {
		if err := sh.system.raiseVersion(ctx, fabric.VersionStandby); err != nil {
			return fmt.Errorf("a standby needs cluster version %d: %w", fabric.VersionStandby, err)
		}
	}
	for sh.system.clusterVersion() < fabric.VersionStandby {
		if !pause(ctx, shipEvery) {
			return ctx.Err()
		}
	}
	return sh.system.sync(ctx)
}

// tidy copies what no log names, and deletes what the replica no longer needs.
func (sh *shipping) tidy(ctx context.Context, s *replica.Shipper) error {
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
func (sh *shipping) presentStreams(ctx context.Context) (names []string, _ error) {
	v, done, err := sh.system.view(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	for n := range system.Namespaces(v) {
		names = append(names, packPrefix(n.Info))
	}
	return names, nil
}

// copyAccessAudit copies a namespace's marks, and its batches from some time on.
func (sh *shipping) copyAccessAudit(ctx context.Context, stream string, from time.Time) error {
	store := accesslog.Store{Prefix: stream + maintenance.AccessAuditDir}
	return sh.standby.copier.Mirror(ctx, store.Prefix, store.KeyAt(from), nil)
}
