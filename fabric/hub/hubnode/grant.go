package hubnode

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// copyLimits copies a spoke's limits into a namespace that this node leads, whose state machine enforces them.
func copyLimits(ctx context.Context, sg *systemgroup.Group, n *serving.Namespace, spoke string) error {
	g, index, ok := sg.GrantOf(spoke, n.Info.Name)
	if !ok {
		return nil
	}
	return n.Engine.SetLimits(ctx, &namespace.SetLimits{Spoke: spoke, Index: index, Limits: g.Limits})
}

// grantEnforcer ends the sessions of a namespace that no longer match their grants. Checking at each renewal is not
// enough, because a malicious node need not renew.
type grantEnforcer struct {
	*env
	system    *systemgroup.Group
	residency *residency.Guard

	n *serving.Namespace
	// writers records since when each read-write session has had a read-only grant.
	writers map[fabric.SessionID]time.Time
}

func (w *grantEnforcer) round(ctx context.Context, now time.Time) error {
	var errs []error
	for _, s := range w.system.RemoteSessions(w.n.State) {
		errs = append(errs, copyLimits(ctx, w.system, w.n, namespace.SpokeOf(s.Node)))
	}
	errs = append(errs, w.residency.RecordSessions(ctx, &w.n.Info, w.system.RemoteSessions(w.n.State)))
	errs = append(errs, w.n.Engine.AcceptLoss(ctx, w.residency.PurgedFiles(&w.n.Info, w.n.State)))
	if len(w.sessionsToEnd(now)) > 0 {
		// This replica of the system group may lag behind the one that admitted them.
		if err := w.system.Sync(ctx); err != nil {
			return err
		}
		for _, s := range w.sessionsToEnd(now) {
			w.n.Engine.Retire(s.ID, s.Epoch)
		}
	}
	return errors.Join(errs...)
}

// sessionsToEnd lists the sessions that must end. One that has lost write access gets one lease to publish the writes
// that it has acknowledged.
func (w *grantEnforcer) sessionsToEnd(now time.Time) (all []namespace.Session) {
	level := w.system.ClusterVersion() // a session may have opened while the version was being raised
	writers := map[fabric.SessionID]time.Time{}
	for _, s := range w.system.RemoteSessions(w.n.State) {
		g, _, ok := w.system.GrantOf(namespace.SpokeOf(s.Node), w.n.Info.Name)
		switch {
		case !ok, s.ReadOnly && !g.ReadOnly, serving.VersionOf(&s) < level:
			all = append(all, s)
		case g.ReadOnly && !s.ReadOnly:
			if writers[s.ID] = cmp.Or(w.writers[s.ID], now); now.Sub(writers[s.ID]) >= w.cfg.Lease.Duration {
				all = append(all, s)
			}
		}
	}
	w.writers = writers
	return all
}

// Greet refuses an old node before it learns its namespaces. It would open their journals before it asks for a session,
// and could misread what a newer release has left there.
func (g rpcHandler) Greet(speaks fabric.Versions) error {
	v, done := g.h.system.State.View()
	defer done()
	if speaks.Max >= system.Level(v) {
		return nil
	}
	return system.Fits(v, "the node", speaks).Err("version")
}
