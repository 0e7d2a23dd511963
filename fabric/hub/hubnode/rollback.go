package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire"
)

// This file detects that a hub's data directory was replaced by an older copy.

// Position implements wire.Positioner.
func (g rpcHandler) Position(ns string) (wire.Position, bool) {
	s, err := g.h.namespaces.Get(ns)
	if err != nil {
		return wire.Position{}, false
	}
	return s.Position(), true
}

// checkRollback begins a new history of a namespace if the calling spoke has seen more of it than this hub has.
func (g rpcHandler) checkRollback(ctx context.Context, s *serving.Namespace, p identity.Peer) error {
	seen, ok := wire.SeenBy(ctx)
	if !ok || !serving.IsBehind(s.Position(), seen, s.Starts) {
		return nil
	}
	if s.Log.Barrier(ctx) != nil { // a node that does not lead may just lag
		return fabric.Unavailable
	}
	s.NewHistory.Lock()
	defer s.NewHistory.Unlock()
	now := s.Position()
	if !serving.IsBehind(now, seen, s.Starts) {
		return nil
	}
	g.h.slog.Error("the hub was rolled back: a spoke has seen changes that are lost; beginning a new history as after a restore; "+
		"run 'spokefs fsck', then 'spokefs hub confirm'", "namespace", s.Info.Name,
		"spoke", p.SessionName(), "seen", seen.Index, "index", now.Index)
	if err := s.Engine.BeginHistory(ctx, datadir.RandomID(g.h.deps.Host, "history")); err != nil {
		return &fabric.Error{Op: "begin a new history", Code: fabric.Unavailable, Err: err}
	}
	return nil
}
