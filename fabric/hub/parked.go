package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// notesPerCommand keeps a command with the longest paths within namespace.MaxCommand.
const notesPerCommand = 128

// noteParkedNames records the paths of the names that a command has parked. A failure costs only the paths.
func (n *Namespace) noteParkedNames(leaderCtx context.Context, ops []namespace.Op, results []namespace.OpResult) {
	for i := range min(len(ops), len(results)) {
		op, ok := ops[i].(*namespace.Reintegrate)
		hasConflicts := ok && results[i].Number > 0
		if !hasConflicts {
			continue
		}
		var notes []namespace.Op
		n.view(func(v kv.View) { notes = namespace.ParkedNotes(v, op) })
		n.proposeNotes(leaderCtx, notes)
	}
}

func (n *Namespace) proposeNotes(ctx context.Context, notes []namespace.Op) {
	for some := range slices.Chunk(notes, notesPerCommand) {
		if _, err := n.propose(ctx, some...); err != nil {
			n.deps.Slog.Warn("cannot record the paths of parked names", "err", err)
			return
		}
	}
}
