package hubnode

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/storage"
)

// versionOf returns the highest cluster version that a session's node supports.
func versionOf(s *namespace.Session) uint32 { return max(s.Version, feature.Oldest) }

// clusterVersion returns the cluster version according to this node's replica.
func (sg *systemGroup) clusterVersion() uint32 {
	v, done := sg.State.View()
	defer done()
	return system.Level(v)
}

// markFor keeps the releases that lack a cluster version away from the data directory. A failure, as on a full disk, does
// not stop the node: those releases still find the version in the system group, and open no namespace.
func (e *env) markFor(version uint32) {
	if e.markDir == nil {
		return
	}
	if err := e.markDir(version); err != nil {
		e.slog.Warn("cannot mark the data directory; will retry", "err", err)
	}
}

// newestForm returns the newest form of a blob that the cluster version allows.
func (sg *systemGroup) newestForm() storage.Form {
	if !feature.Has(sg.clusterVersion(), feature.Planes) {
		return storage.Zstd
	}
	return storage.Planes
}

// checkVersion returns Unsupported if a node does not support the cluster version, and Unavailable if this node cannot
// tell.
func (sg *systemGroup) checkVersion(ctx context.Context, node string, speaks fabric.Versions) error {
	if speaks.Min > sg.clusterVersion() && sg.Sync(ctx) != nil { // it may have been raised
		return fabric.Unavailable
	}
	v, done := sg.State.View()
	defer done()
	return system.Fits(v, node, speaks).Err("version")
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

// applyInitialVersion gives a new hub the cluster version that its config asks for. A hub is new until its first command,
// so it has no other node and no session that could lack the version.
func (sg *systemGroup) applyInitialVersion(ctx context.Context) error {
	to := sg.cfg.InitialClusterVersion.Number
	if to <= feature.Oldest || !sg.isEmpty() {
		return nil
	}
	if err := sg.Sync(ctx); err != nil || !sg.isEmpty() { // the replica of a node that has just joined is empty too
		return err
	}
	_, err := sg.commit(ctx, system.Command{Wall: sg.now(), Raise: to}.Encode())
	return err
}

// isEmpty reports whether this node's replica has no record.
func (sg *systemGroup) isEmpty() bool {
	v, done := sg.State.View()
	defer done()
	for range v.Scan(nil, nil) {
		return false
	}
	return true
}

// raiseVersion raises the cluster version to at least to. Every hub node and every live session must support it, or
// they would diverge on newer commands; an Unsupported error names one that does not.
func (sg *systemGroup) raiseVersion(ctx context.Context, to uint32) error {
	if to <= sg.clusterVersion() {
		return nil
	}
	if most := sg.cfg.Versions().Max; most < to { // a hub of one node has no members
		return errBehind(sg.cfg.Name, most, to)
	}
	if err := sg.sessionsSupport(ctx, to); err != nil {
		return err
	}
	_, err := sg.change(ctx, raiseOp(to), system.Command{Raise: to})
	return err
}

func raiseOp(to uint32) string { return fmt.Sprint("raise the cluster version to ", to) }

func errBehind(node string, most, to uint32) error {
	return &fabric.Error{
		Op: raiseOp(to), Code: fabric.Unsupported, Err: fmt.Errorf("%s supports cluster version %d at most: upgrade it", node, most),
	}
}

// sessionsSupport returns Unsupported if a session of any namespace does not support a cluster version.
func (h *Hub) sessionsSupport(ctx context.Context, to uint32) error {
	if err := cmp.Or(h.system.Sync(ctx), h.opener.serveAll(ctx)); err != nil {
		return err
	}
	for _, n := range h.namespaces.all() {
		if err := n.group.Sync(ctx); err != nil {
			return err
		}
		for _, s := range h.system.remoteSessions(n.group.State) {
			if versionOf(&s) < to {
				n.engine.ExpireIfSilent(s.ID) // so that the next attempt succeeds
				return errBehind(s.Node, versionOf(&s), to)
			}
		}
	}
	return nil
}
