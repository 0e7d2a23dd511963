package spoke

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// inodeQuotas holds the node's inode reservations by quota tree. Spoke.mu guards it.
type inodeQuotas map[fabric.Ino]*inodeReservation

// inodeReservation is the node's credit for inodes in one tree with a quota (A25). It is asked for and given back in the
// commands of the backlog, so that an answer has its place among the steps. Spoke.mu guards it.
type inodeReservation struct {
	session  *session // that the hub answered; between two sessions it may take credit away
	granted  int64    // by that answer
	left     int64    // for new steps
	unsent   int64    // steps in the backlog that have used it
	wanted   bool     // more is being asked for
	lastUsed fabric.Instant
}

// treesPerBatch keeps the results of a batch within namespace.MaxResult.
const treesPerBatch = 16

// inodeQuotaForLocked gives the credit that an op needs which is local; nil if it needs none. More is asked for when half is
// used. mu is held.
func (s *Spoke) inodeQuotaForLocked(op namespace.Op) *inodeReservation {
	m, ok := op.(*namespace.Make)
	if !ok || s.meta.inodes[m.Dir].state.Tree == 0 {
		return nil
	}
	tree := s.meta.inodes[m.Dir].state.Tree
	a := s.inodeQuota[tree]
	if a == nil {
		a = &inodeReservation{}
		s.inodeQuota[tree] = a
	}
	if a.session != s.sess {
		a.left = 0
	} else if a.granted == 0 {
		return a // the tree is nearly full: the hub is asked again when this has been idle
	}
	a.lastUsed = s.deps.Boot()
	if a.left <= a.granted/2 && !a.wanted {
		a.wanted = true
		s.deferred.expedite(s.deferred.tail)
		s.deferred.wake()
	}
	return a
}

// refilling says whether there is no credit, and some may be about to come. a may be nil.
func (a *inodeReservation) refilling() bool { return a != nil && a.left <= 0 && a.wanted }

// requests asks for credit that is wanted, and gives back what is idle. mu is held.
func (q inodeQuotas) requests(cfg *Config, now fabric.Instant) (ops []namespace.Op) {
	for _, tree := range slices.Sorted(maps.Keys(q)) {
		switch a := q[tree]; {
		case len(ops) == treesPerBatch:
			return ops
		case a.wanted:
			ops = append(ops, &namespace.ReserveInodes{Tree: tree, Inodes: int64(cfg.InodeCredit)})
		case a.unsent == 0 && now.Sub(a.lastUsed) >= cfg.Idle:
			a.session = nil // who creates now asks again
			ops = append(ops, &namespace.ReserveInodes{Tree: tree})
		}
	}
	return ops
}

// applyReply takes the hub's answer. The steps before it have left the backlog. mu is held.
func (q inodeQuotas) applyReply(ss *session, op *namespace.ReserveInodes, credit int64) {
	switch a := q[op.Tree]; {
	case op.Inodes != 0:
		a.session, a.granted, a.left, a.wanted = ss, credit, credit-a.unsent, false
	case !a.wanted:
		delete(q, op.Tree)
	}
}

// releaseOldInodeQuota gives back the credit of earlier processes, once the hub has their steps.
func (s *Spoke) releaseOldInodeQuota(ctx context.Context) error {
	_, err := callHub(ctx, s.strict(), func(_ context.Context, ss *session) (namespace.OpResult, error) {
		return s.sendOnPublishSlot(ss, 0, &namespace.ReserveInodes{})
	})
	return err
}
