package hubnode

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/feature"
)

// versionOf returns the highest cluster version that a session's node supports.
func versionOf(s *namespace.Session) uint32 { return max(s.Version, feature.Oldest) }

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

// sessionsSupport returns Unsupported if a session of any namespace does not support a cluster version.
func (h *Hub) sessionsSupport(ctx context.Context, to uint32) error {
	if err := cmp.Or(h.system.Sync(ctx), h.opener.serveAll(ctx)); err != nil {
		return err
	}
	for _, n := range h.namespaces.all() {
		if err := n.group.Sync(ctx); err != nil {
			return err
		}
		for _, s := range h.system.RemoteSessions(n.group.State) {
			if versionOf(&s) < to {
				n.engine.ExpireIfSilent(s.ID) // so that the next attempt succeeds
				return systemgroup.ErrBehind(s.Node, versionOf(&s), to)
			}
		}
	}
	return nil
}
