package meta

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

// inodeQuotaForLocked returns the reservation that a deferrable op draws on, or nil if it needs none. It requests more
// when half is used.
func (c *Cache) inodeQuotaForLocked(op namespace.Op) *inodeReservation {
	m, ok := op.(*namespace.Make)
	if !ok || c.table.Known(m.Dir) == nil || c.table.Known(m.Dir).State().Tree == 0 {
		return nil
	}
	tree := c.table.Known(m.Dir).State().Tree
	a := c.inodeQuota[tree]
	if a == nil {
		a = &inodeReservation{}
		c.inodeQuota[tree] = a
	}
	if a.session != c.sess {
		a.left = 0
	} else if a.granted == 0 {
		return a // the tree is nearly full; ask again once this reservation has been idle
	}
	a.lastUsed = c.env.Now()
	if a.left <= a.granted/2 && !a.wanted {
		a.wanted = true
		c.ops.Expedite(c.ops.Before())
		c.ops.Wake()
	}
	return a
}

// refilling reports whether the reservation is used up and more has been requested. a may be nil.
func (a *inodeReservation) refilling() bool { return a != nil && a.left <= 0 && a.wanted }

// requests returns the ops that refill wanted reservations and release idle ones.
func (q inodeQuotas) requests(cfg *Config, now fabric.Instant) (ops []namespace.Op) {
	for _, tree := range slices.Sorted(maps.Keys(q)) {
		switch a := q[tree]; {
		case len(ops) == treesPerBatch:
			return ops
		case a.wanted:
			ops = append(ops, &namespace.ReserveInodes{Tree: tree, Inodes: int64(cfg.InodeCredit)})
		case a.unsent == 0 && now.Sub(a.lastUsed) >= cfg.Idle:
			a.session = nil // the next create must ask again
			ops = append(ops, &namespace.ReserveInodes{Tree: tree})
		}
	}
	return ops
}

// applyReply records the hub's reply. The deferred ops before it have already left the queue.
func (q inodeQuotas) applyReply(ss *Session, op *namespace.ReserveInodes, credit int64) {
	switch a := q[op.Tree]; {
	case op.Inodes != 0:
		a.session = ss
		a.granted = credit
		a.left = credit - a.unsent
		a.wanted = false
	case !a.wanted:
		delete(q, op.Tree)
	}
}
