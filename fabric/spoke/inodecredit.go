package spoke

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// inodeCredit is the node's credit for inodes in one tree with a quota (A25). It is asked for and given back in the
// commands of the backlog, so that an answer has its place among the steps. Spoke.mu guards it.
type inodeCredit struct {
	under   *session // that the hub answered; between two sessions it may take credit away
	granted int64    // by that answer
	left    int64    // for new steps
	unsent  int64    // steps in the backlog that have used it
	wanted  bool     // more is being asked for
	used    fabric.Instant
}

// treesPerBatch keeps the results of a batch within namespace.MaxResult.
const treesPerBatch = 16

// inodeCreditFor gives the credit that an op needs which is local; nil if it needs none. More is asked for when half is
// used. mu is held.
func (s *Spoke) inodeCreditFor(op namespace.Op) *inodeCredit {
	m, ok := op.(*namespace.Make)
	if !ok || s.inodes[m.Dir].state.Tree == 0 {
		return nil
	}
	tree := s.inodes[m.Dir].state.Tree
	a := s.inodeCredits[tree]
	if a == nil {
		a = &inodeCredit{}
		s.inodeCredits[tree] = a
	}
	if a.under != s.sess {
		a.left = 0
	} else if a.granted == 0 {
		return a // the tree is nearly full: the hub is asked again when this has been idle
	}
	a.used = s.deps.Boot()
	if a.left <= a.granted/2 && !a.wanted {
		a.wanted = true
		s.backlog.hurry(s.backlog.tail)
		s.backlog.wake()
	}
	return a
}

// awaited says whether there is no credit, and some may be about to come. a may be nil.
func (a *inodeCredit) awaited() bool { return a != nil && a.left <= 0 && a.wanted }

// inodeCreditOps asks for credit that is wanted, and gives back what is idle. mu is held.
func (s *Spoke) inodeCreditOps() (ops []namespace.Op) {
	for _, tree := range slices.Sorted(maps.Keys(s.inodeCredits)) {
		switch a := s.inodeCredits[tree]; {
		case len(ops) == treesPerBatch:
			return ops
		case a.wanted:
			ops = append(ops, &namespace.ReserveInodes{Tree: tree, Inodes: int64(s.cfg.InodeCredit)})
		case a.unsent == 0 && s.deps.Boot().Sub(a.used) >= s.cfg.Idle:
			a.under = nil // who creates now asks again
			ops = append(ops, &namespace.ReserveInodes{Tree: tree})
		}
	}
	return ops
}

// credited takes the hub's answer. The steps before it have left the backlog. mu is held.
func (s *Spoke) credited(ss *session, op *namespace.ReserveInodes, credit int64) {
	switch a := s.inodeCredits[op.Tree]; {
	case op.Inodes != 0:
		a.under, a.granted, a.left, a.wanted = ss, credit, credit-a.unsent, false
	case !a.wanted:
		delete(s.inodeCredits, op.Tree)
	}
}

// endOldInodeCredits gives back the credit of earlier processes, once the hub has their steps.
func (s *Spoke) endOldInodeCredits(ctx context.Context) error {
	_, err := call(ctx, s, func(_ context.Context, ss *session) (namespace.OpResult, error) {
		return s.publishOp(ss, 0, &namespace.ReserveInodes{})
	})
	return err
}
