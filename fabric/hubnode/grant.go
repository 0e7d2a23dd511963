package hubnode

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// grantOf reads a grant from this node's replica, which reflects at least that index of the system group.
func (sg *systemGroup) grantOf(spoke, ns string) (g system.Grant, index uint64, ok bool) {
	index = sg.State.Applied()
	v, done := sg.State.View()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	g, ok = s.Granted(ns)
	return g, index, ok
}

// copyLimits copies a spoke's limits into a namespace that this node leads, whose state machine enforces them.
func (sg *systemGroup) copyLimits(ctx context.Context, n *served, spoke string) error {
	g, index, ok := sg.grantOf(spoke, n.info.Name)
	if !ok {
		return nil
	}
	return n.engine.SetLimits(ctx, &namespace.SetLimits{Spoke: spoke, Index: index, Limits: g.Limits})
}

// bytesAdded returns the usage of each spoke that has a byte limit in a namespace.
func (sg *systemGroup) bytesAdded(ns kv.View) map[string]int64 {
	v, done := sg.State.View()
	defer done()
	all := map[string]int64{}
	for s := range system.Spokes(v) {
		if a := namespace.GetAllowance(ns, s.Name); a.Bytes > 0 {
			all[s.Name] = a.Used
		}
	}
	return all
}

// remoteSessions lists the sessions of spokes that joined with a token, without the hub's own and the colocated ones.
func (sg *systemGroup) remoteSessions(state hub.State) []namespace.Session {
	v, done := state.View()
	defer done()
	sys, doneSys := sg.State.View()
	defer doneSys()
	return slices.DeleteFunc(slices.Collect(namespace.Sessions(v)), func(s namespace.Session) bool {
		_, joined := system.GetSpoke(sys, namespace.SpokeOf(s.Node))
		return !joined
	})
}

// grantEnforcer ends the sessions of a namespace that no longer match their grants. Checking at each renewal is not
// enough, because a malicious node need not renew.
type grantEnforcer struct {
	*env
	system    *systemGroup
	residency *residency.Guard

	n *served
	// writers records since when each read-write session has had a read-only grant.
	writers map[fabric.SessionID]time.Time
}

func (w *grantEnforcer) round(ctx context.Context, now time.Time) error {
	var errs []error
	for _, s := range w.system.remoteSessions(w.n.group.State) {
		errs = append(errs, w.system.copyLimits(ctx, w.n, namespace.SpokeOf(s.Node)))
	}
	errs = append(errs, w.residency.RecordSessions(ctx, &w.n.info, w.system.remoteSessions(w.n.group.State)))
	errs = append(errs, w.n.engine.AcceptLoss(ctx, w.residency.PurgedFiles(&w.n.info, w.n.group.State)))
	if len(w.sessionsToEnd(now)) > 0 {
		// This replica of the system group may lag behind the one that admitted them.
		if err := w.system.Sync(ctx); err != nil {
			return err
		}
		for _, s := range w.sessionsToEnd(now) {
			w.n.engine.Retire(s.ID, s.Epoch)
		}
	}
	return errors.Join(errs...)
}

// sessionsToEnd lists the sessions that must end. One that has lost write access gets one lease to publish the writes
// that it has acknowledged.
func (w *grantEnforcer) sessionsToEnd(now time.Time) (all []namespace.Session) {
	level := w.system.clusterVersion() // a session may have opened while the version was being raised
	writers := map[fabric.SessionID]time.Time{}
	for _, s := range w.system.remoteSessions(w.n.group.State) {
		g, _, ok := w.system.grantOf(namespace.SpokeOf(s.Node), w.n.info.Name)
		switch {
		case !ok, s.ReadOnly && !g.ReadOnly, versionOf(&s) < level:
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
