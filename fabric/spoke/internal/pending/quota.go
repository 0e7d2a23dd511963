package pending

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// inodeQuotas holds the node's inode reservations by quota tree.
type inodeQuotas map[fabric.Ino]*inodeReservation

// inodeReservation is the node's reserved inodes in one quota tree. Requests and releases travel in the batches of
// deferred ops, so each reply has a definite place among those ops.
type inodeReservation struct {
	session  *Session // of the last reply; the hub may drop the reservation between sessions
	granted  int64    // by that reply
	left     int64    // available to new deferred ops
	unsent   int64    // used by ops that are still queued
	wanted   bool     // a request for more is pending
	lastUsed fabric.Instant
}

// treesPerBatch keeps the results of a batch within namespace.MaxResult.
const treesPerBatch = 16

// reserveInode returns the reservation that a deferrable op draws on, or nil if it needs none. It requests more when half is used.
func (cs *Changes) reserveInode(op namespace.Op) *inodeReservation {
	create, ok := op.(*namespace.Make)
	if !ok {
		return nil
	}
	dir := cs.names.Known(create.Dir)
	if dir == nil || dir.State().Tree == 0 {
		return nil
	}
	r := cs.quotas[dir.State().Tree]
	if r == nil {
		r = &inodeReservation{}
		cs.quotas[dir.State().Tree] = r
	}
	if r.session != cs.sess {
		r.left = 0
	} else if r.granted == 0 {
		return r // the tree is nearly full; ask again once this reservation has been idle
	}
	r.lastUsed = cs.env.Now()
	if r.left <= r.granted/2 && !r.wanted {
		r.wanted = true
		cs.ops.Expedite(cs.ops.Before())
		cs.ops.Wake()
	}
	return r
}

// isUsedUp reports whether the reservation has no inode left. r may be nil.
func (r *inodeReservation) isUsedUp() bool { return r != nil && r.left <= 0 }

// isRefilling reports whether the reservation is used up and more has been requested. r may be nil.
func (r *inodeReservation) isRefilling() bool { return r.isUsedUp() && r.wanted }

// requests returns the ops that refill wanted reservations and release idle ones.
func (q inodeQuotas) requests(cfg *Config, now fabric.Instant) (ops []namespace.Op) {
	for _, tree := range slices.Sorted(maps.Keys(q)) {
		r := q[tree]
		switch {
		case len(ops) == treesPerBatch:
			return ops
		case r.wanted:
			ops = append(ops, &namespace.ReserveInodes{Tree: tree, Inodes: int64(cfg.InodeCredit)})
		case r.unsent == 0 && now.Sub(r.lastUsed) >= cfg.Idle:
			r.session = nil // the next create must ask again
			ops = append(ops, &namespace.ReserveInodes{Tree: tree})
		}
	}
	return ops
}

// applyReply records the hub's reply. The deferred ops before it have already left the queue.
func (q inodeQuotas) applyReply(ss *Session, op *namespace.ReserveInodes, credit int64) {
	r := q[op.Tree]
	switch {
	case op.Inodes != 0:
		r.session = ss
		r.granted = credit
		r.left = credit - r.unsent
		r.wanted = false
	case !r.wanted:
		delete(q, op.Tree)
	}
}
