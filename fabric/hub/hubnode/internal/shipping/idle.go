package shipping

import (
	"cmp"
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/internal/retry"
)

// This file keeps the requests of an idle hub from growing with its number of namespaces.

// Pulse tells the standby where the streams end that this node ships, until ctx ends.
func (sh *Service) Pulse(ctx context.Context) error {
	defer sh.pulsing.Forget()
	w := replica.PulseWriter{Node: sh.cfg.Name}
	for sh.cfg.Standby.Enabled() && retry.Sleep(ctx, replica.PulseEvery()) {
		var r replica.Replica
		p := replica.Pulse{At: sh.deps.Now(), Streams: map[string]replica.StreamEnd{}}
		for _, s := range sh.Shipments() {
			if shipper := cmp.Or(s.Running(), s.leftOut.Load()); shipper != nil {
				r = shipper.Replica
				p.Streams[shipper.Name] = shipper.End()
			}
		}
		if len(p.Streams) == 0 || sh.Fence.Replaced() {
			sh.pulsing.Forget()
			continue
		}
		sh.pulsing.Attempt(ctx, func(ctx context.Context) error {
			lost, err := w.Write(ctx, r, p)
			if lost {
				sh.lostPulses.Add(1)
			}
			return err
		})
	}
	return nil
}

const (
	// busyRounds is for how many rounds after a change a stream is tidied in each.
	busyRounds = 3
	// idleRounds is after how many rounds an idle stream is tidied.
	idleRounds = 30
)

// tidySchedule says in which rounds a stream is tidied.
type tidySchedule struct {
	applied    uint64
	lostPulses int64
	idle       int // rounds since the last change
}

// due begins a round. disturbed means that the stream needs tidying whether or not its group changes.
func (t *tidySchedule) due(applied uint64, lostPulses int64, disturbed bool) bool {
	t.idle++
	if disturbed || applied != t.applied || lostPulses != t.lostPulses {
		*t = tidySchedule{applied: applied, lostPulses: lostPulses}
	}
	return t.idle <= busyRounds || t.idle%idleRounds == 0
}

// changesBesideLog reports whether a group can get objects that no command announces: data keys, or its access audit.
func (sh *Service) changesBesideLog(g *raftgroup.Group) bool {
	if g.Namespace == "" {
		return sh.standby.encrypted()
	}
	v, done := sh.node.System.State.View()
	defer done()
	for p := range system.Portals(v) {
		if p.Audit && p.Namespace == g.Namespace {
			return true
		}
	}
	return false
}

// sharedReport is the standby's last report, which all groups of a node use.
type sharedReport struct {
	mu     longlock.Mutex
	read   bool
	readAt fabric.Instant
	report replica.Report
}

// readReport returns the standby's newest report. One that shows no problem may have been read up to maxAge ago.
func (sh *Service) readReport(ctx context.Context, r replica.Replica, maxAge time.Duration) (replica.Report, error) {
	last := &sh.lastReport
	if err := last.mu.Acquire(ctx); err != nil {
		return replica.Report{}, err
	}
	defer last.mu.Unlock()
	if last.report.At.IsZero() || last.report.Problem() != "" {
		maxAge = min(maxAge, replica.FollowEvery/2)
	}
	now, near := sh.deps.Boot(), sh.deps.Now()
	if last.read {
		if now.Sub(last.readAt) < maxAge {
			return last.report, nil
		}
		near = last.report.At
	}
	report, err := r.ReadReport(ctx, near)
	if err == nil {
		last.read = true
		last.readAt = now
		last.report = report
	}
	return report, err
}
