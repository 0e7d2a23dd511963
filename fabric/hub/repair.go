package hub

import (
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// maxPasses bounds the passes of RepairFound. Each makes one kind of repair, which may uncover another.
const maxPasses = 32

// RepairFound repairs what it can of a check's findings, such as those of maintenance.Collector.TreeProblems, while clients
// keep working. It recalls the rights on an inode before it repairs it. It returns the repairs that it made, even with an error.
func (n *Namespace) RepairFound(ctx context.Context, check func() ([]namespace.Problem, error)) (made []maintenance.Finding, err error) {
	err = n.withOwnSession(ctx, func(ctx context.Context, s *Session) error {
		for range maxPasses {
			before := len(made)
			found, err := check()
			if err != nil {
				return err
			}
			for _, p := range namespace.Repairable(found) {
				if err := s.repair(ctx, p.Repair); err == nil {
					made = append(made, maintenance.Finding{Ino: p.Ino, What: p.What, Repaired: p.Repair.String()})
				} else if !errors.Is(err, fabric.Precondition) {
					return err
				}
			}
			if len(made) == before {
				break
			}
		}
		return nil
	})
	return made, err
}

func (s *Session) repair(ctx context.Context, op *namespace.Repair) error {
	var intents []rights.Intent
	s.n.view(func(v kv.View) {
		op.Serial = namespace.Repairs(v) + 1
		inos := []fabric.Ino{op.Ino}
		if op.Fix == namespace.FixReconnect {
			found, _, _ := namespace.GetDentry(v, fabric.RootIno, namespace.LostAndFound)
			inos = append(inos, fabric.RootIno, found)
		}
		slices.Sort(inos)
		for _, ino := range inos {
			if a, ok := namespace.GetAttr(v, ino); ok {
				intents = append(intents, rights.Intent{Ino: ino, Dir: a.Type == fabric.TypeDir})
			}
		}
	})
	return s.commitExclusive(ctx, intents, op)
}
