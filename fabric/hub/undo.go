package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// plannedUndo is what a command will take back, because it clears the dirty markers of promised files. It is nearly always empty.
type plannedUndo struct {
	intents []rights.Intent         // on the inodes that the undo changes
	notes   []*namespace.NoteParked // the paths of the files that it may park
}

func (n *Namespace) planUndo(node string, ops ...namespace.Op) (u plannedUndo) {
	for _, op := range ops {
		switch op.(type) {
		case *namespace.MarkClean, *namespace.KeepMarks, *namespace.AcceptLoss:
			n.view(func(v kv.View) {
				inos, notes := namespace.Undoes(v, node, op)
				u.notes = append(u.notes, notes...)
				for _, ino := range inos {
					u.intents = append(u.intents, rights.Intent{Ino: ino})
				}
			})
		}
	}
	return u
}

// finishUndo records the paths of the files that an undo has parked.
func (n *Namespace) finishUndo(ctx context.Context, u plannedUndo) {
	if len(u.intents) == 0 {
		return
	}
	n.deps.Slog.Warn("undid a writer's changes that followed a file whose content is lost; 'spokefs parked' lists its new files")
	var notes []namespace.Op
	n.view(func(v kv.View) {
		for _, note := range u.notes {
			if note.Wanted(v) {
				notes = append(notes, note)
			}
		}
	})
	n.proposeNotes(ctx, notes)
}

// commitLoss commits an AcceptLoss, while no node has cached what it undoes.
func (n *Namespace) commitLoss(ctx context.Context, op *namespace.AcceptLoss) error {
	if len(n.planUndo("", op).intents) == 0 {
		return n.administer(ctx, op)
	}
	return n.withOwnSession(ctx, func(ctx context.Context, s *Session) error {
		undo := n.planUndo("", op)
		if err := s.commitExclusive(ctx, undo.intents, op); err != nil {
			return err
		}
		n.finishUndo(ctx, undo)
		return nil
	})
}
