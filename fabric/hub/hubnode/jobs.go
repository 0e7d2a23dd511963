package hubnode

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
)

// This file lists the leader's background jobs. Packages exports and shipping give theirs to the same runner.

// quickJob describes a job that is repeated so often that a slow attempt is better given up.
func quickJob(name string) jobs.Job { return jobs.Job{Name: name, Timeout: 5 * time.Second} }

// scanJob describes a job that may read all of a namespace's metadata.
func scanJob(name string) jobs.Job { return jobs.Job{Name: name, Patience: jobs.ScanPatience} }

// runJobs runs a namespace's jobs until it is no longer served.
func (o *namespaceOpener) runJobs(s *serving.Namespace) {
	var running sync.WaitGroup
	defer running.Wait()
	run := func(j jobs.Job, when jobs.Schedule) {
		j.Namespace = s.Info.Name
		running.Go(func() { o.jobs.Run(s.Ctx, j, when) })
	}

	// These jobs use the engine, which leads a moment later than the log.
	every := func(d time.Duration, round func(context.Context) error) jobs.Schedule {
		return jobs.Schedule{Leads: s.Engine.Leads, Every: d, Round: round}
	}
	enforcer := &grantEnforcer{env: o.env, system: o.system, residency: o.residency, n: s}
	run(quickJob("enforce grants"), every(reconcileEvery, func(ctx context.Context) error { return enforcer.round(ctx, time.Now()) }))
	if s.Tenant != "" { // the namespace's creator may not lead it, or may have crashed
		run(quickJob("limit the quota"), every(reconcileEvery, func(ctx context.Context) error { return o.allotter.Enforce(ctx, s) }))
	}
	run(jobs.Job{Name: "expire the access audit"}, every(expireAccessEvery, o.audit.expiry(s)))
	catalogues := &cataloguer{env: o.env, system: o.system, n: s, turn: o.cataloguing}
	run(scanJob("write catalogues"), every(catalogueEvery, catalogues.round))

	leads := jobs.Leads(s.Log)
	if o.cluster.peers != nil {
		run(quickJob("create the root directory"), jobs.Schedule{
			Leads: leads, Every: reconcileEvery, Round: func(ctx context.Context) error { return s.InitMissingRoot(ctx, o.now()) },
		})
	}
	look := maintenance.Config{}.WithDefaults().Look
	run(scanJob("scrub and repair"), jobs.Schedule{Leads: leads, Every: look, Round: s.Collector.Maintain, Follow: s.Collector.Follow})
	collect := func(ctx context.Context) error { return o.collectIfDue(ctx, s) }
	run(scanJob("collect garbage"), jobs.Schedule{Leads: leads, Every: look, Round: collect})
	run(scanJob("measure the bucket"), meterSchedule(o.env, s))
}

// collectIfDue takes it for no failure that the last collection's garbage still waits.
func (o *namespaceOpener) collectIfDue(ctx context.Context, s *serving.Namespace) error {
	if err := o.rollback.LookAt(ctx, s); err != nil || o.rollback.Unconfirmed(s) {
		return err
	}
	if err := s.Collector.CollectIfDue(ctx); !errors.Is(err, fabric.Precondition) {
		return err
	}
	return nil
}
