package hubnode

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// This file detects that a hub's data directory was replaced by an older copy. The log then grows again with different
// entries under the same indexes and terms, so a hub of one node also gives each of its starts an ID.

// start is one start of a namespace at a hub with one node. The wire and the data directory call it a run.
type start struct {
	ID    uint64 `json:"id"`
	First uint64 `json:"first"` // index of its first command
}

// maxStarts is how many starts are remembered.
const maxStarts = 512

// recordStart records a start in a namespace's directory and returns all that are remembered, oldest first.
func recordStart(dir disk.Dir, this start) (starts []start, err error) {
	p, err := disk.ReadFile(dir, "runs")
	if err == nil && len(p) > 0 {
		err = json.Unmarshal(p, &starts)
	}
	if err != nil {
		return nil, fmt.Errorf("read runs: %w", err)
	}
	starts = append(starts[max(len(starts)+1-maxStarts, 0):], this)
	if p, err = json.Marshal(starts); err != nil {
		return nil, err
	}
	return starts, disk.WriteFile(dir, "runs", p)
}

// isBehind reports whether a log that is at now, after those starts, lacks something that a spoke has seen.
func isBehind(now, seen wire.Position, starts []start) bool {
	switch {
	case seen.History != now.History: // the spoke learns of the new history by itself
		return false
	case seen.Index > now.Index:
		return true
	case seen.Run == 0 || len(starts) == 0 || seen.Index < starts[0].First:
		return false
	}
	i := slices.IndexFunc(starts, func(r start) bool { return r.ID == seen.Run })
	return i < 0 || i+1 < len(starts) && seen.Index >= starts[i+1].First
}

func (s *served) position() wire.Position {
	v, done := s.group.State.View()
	info, _ := namespace.GetInfo(v)
	done()
	p := wire.Position{History: info.History, Index: s.group.State.Applied()}
	if len(s.starts) > 0 {
		p.Run = s.starts[len(s.starts)-1].ID
	}
	return p
}

// Position implements wire.Positioner.
func (g rpcHandler) Position(ns string) (wire.Position, bool) {
	s, err := g.h.namespaces.get(ns)
	if err != nil {
		return wire.Position{}, false
	}
	return s.position(), true
}

// checkRollback begins a new history of a namespace if the calling spoke has seen more of it than this hub has.
func (g rpcHandler) checkRollback(ctx context.Context, s *served, p identity.Peer) error {
	seen, ok := wire.SeenBy(ctx)
	if !ok || !isBehind(s.position(), seen, s.starts) {
		return nil
	}
	if s.group.Log.Barrier(ctx) != nil { // a node that does not lead may just lag
		return fabric.Unavailable
	}
	s.newHistory.Lock()
	defer s.newHistory.Unlock()
	now := s.position()
	if !isBehind(now, seen, s.starts) {
		return nil
	}
	g.h.slog.Error("the hub was rolled back: a spoke has seen changes that are lost; beginning a new history as after a restore; "+
		"run 'spokefs fsck', then 'spokefs hub confirm'", "namespace", s.info.Name,
		"spoke", p.SessionName(), "seen", seen.Index, "index", now.Index)
	if err := s.engine.BeginHistory(ctx, datadir.RandomID(g.h.deps.Host, "history")); err != nil {
		return &fabric.Error{Op: "begin a new history", Code: fabric.Unavailable, Err: err}
	}
	return nil
}
