package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Stage is what the node must do next to give a right back.
type Stage uint8

// The stages, in their order. See "Recalls" in docs/internals/coherence.md.
const (
	// Invalidating makes observers drop Return.Keys, while W is still usable so that kernels can write back. Invalidated follows.
	Invalidating Stage = iota
	// Flushing sends Return.Ops and Return.File, whose W accepts no more changes. Flushed follows.
	Flushing
	// Acknowledging sends Return.Ack. End follows.
	Acknowledging
)

// Return is a recall that is being carried out.
type Return struct {
	rights.Give
	Stage Stage
	Keys  []fabric.Key
	Ops   oplog.Point
	File  *dirty.File // nil if the inode has not been written here
	Ack   rights.Ack
	// InvalidateAgain asks for one more invalidation of the file's pages, which the ack must not wait for. New reads wait for the
	// ack, so that invalidation is the last.
	InvalidateAgain bool

	ss      *Session
	n       *names.Inode         // while Invalidating
	reads   uint64               // its ReadsDuringRecall when the last invalidation began
	rounds  int                  // invalidations so far
	dropped bool                 // the kernels are known to have no pages of it
	next    []rights.CacheEffect // of a recall that waits for this ack
}

// invalidateRounds bounds how often an invalidation is repeated for a file that is read without pause.
const invalidateRounds = 64

func (ss *Session) beginReturn(g rights.Give) *Return {
	c, ino := ss.c, g.Recall.Ino
	r := &Return{Give: g, Ack: rights.Ack{Ino: ino, Seq: g.Recall.Seq}, ss: ss}
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.Had == 0 && !g.Old {
		r.stopUsingLocked()
		return r
	}
	r.Keys = keysOf(g)
	r.n = c.names.Ensure(ino)
	r.reads = r.n.ReadsDuringRecall
	c.inflight.invalidations.Add(ino, 1)
	c.mu.Broadcast() // wakes reads that are waiting for the hub
	return r
}

// keysOf returns what kernels may have cached under a right.
func keysOf(g rights.Give) []fabric.Key {
	ino := g.Recall.Ino
	if g.Had&rights.D == 0 {
		return []fabric.Key{{Kind: fabric.KeyPages, Ino: ino}}
	}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: ino}}
	if g.Recall.Name != "" {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: ino, Name: g.Recall.Name})
	}
	return keys
}

// Invalidated records that observers have dropped the keys. A kernel makes an invalidation wait for the pages that it is reading
// and then keeps them, so the stage is repeated if a read began meanwhile.
func (r *Return) Invalidated() {
	c := r.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	r.rounds++
	r.dropped = r.n.ReadsDuringRecall == r.reads
	r.reads = r.n.ReadsDuringRecall
	if r.dropped || r.rounds == invalidateRounds {
		c.inflight.invalidations.Add(r.Ack.Ino, -1)
		r.stopUsingLocked()
	}
}

func (r *Return) stopUsingLocked() {
	c, ino := r.ss.c, r.Ack.Ino
	hadW := r.Had&rights.W != 0
	if hadW {
		r.ss.stepLocked(rights.Stopped{Ino: ino})
	}
	if hadW || c.changes.HasInheritedChanges(r.ss.state, ino) {
		r.Stage = Flushing
		r.Ops = c.ops.Before(ino)
		if n := c.names.Known(ino); n != nil {
			r.File = n.File
		}
		return
	}
	r.answerWithoutWLocked()
}

func (r *Return) answerWithoutWLocked() {
	if r.Recall.Kind == rights.Shared {
		r.Ack.Kept = r.Had
	}
	r.answerLocked()
}

// Progress returns how many bytes are left to flush. escalated means that the recall now takes everything, so that reads must
// stop too.
func (r *Return) Progress() (left int64, escalated bool) {
	c := r.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	left = c.files.BytesBefore(r.Ops)
	if r.File != nil {
		left += r.File.BytesLeft()
	}
	return left, r.ss.rights.Taken(r.Recall.Ino)
}

// Flushed records that the hub has the changes, and waits until it has cleared the inode's dirty marker too. With a marker, the hub
// would hold the inode. It fails if the session ends first.
func (r *Return) Flushed() error {
	c := r.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		outstanding := c.files.ClearMarker(r.ss.state, r.Ack.Ino)
		if !outstanding {
			break
		}
		if err := c.mu.Wait(r.ss.Ctx, c.env); err != nil {
			return err
		}
	}
	if r.Had&rights.W == 0 { // the changes were those of an earlier process
		r.answerWithoutWLocked()
		return nil
	}
	if r.Recall.Kind == rights.Shared {
		r.Ack.Kept = rights.R
	}
	r.Ack.Kept |= c.names.KeepEntries(r.ss.state.Session, r.Recall)
	r.answerLocked()
	return nil
}

// answerLocked completes the ack, and ends the rights that it does not keep.
func (r *Return) answerLocked() {
	c, ack := r.ss.c, &r.Ack
	if n := c.names.Known(ack.Ino); n != nil {
		ack.Open = n.Opens > 0
		n.OpenReported = n.OpenReported || ack.Open
		n.EndRecall(r.ss.state.Session, r.Recall, ack.Kept)
		if !c.files.Has(ack.Ino) {
			c.names.DropIfOutdated(n)
		}
	}
	r.next = r.ss.stepLocked(rights.Answered{Ack: *ack})
	r.InvalidateAgain = ack.Open && ack.Kept == 0 && !r.dropped
	r.Stage = Acknowledging
	r.countAckLocked(1)
}

// countAckLocked counts an ack that keeps nothing. Reads of an open file wait for it, and so do opens of a closed one.
func (r *Return) countAckLocked(by int) {
	switch {
	case r.Ack.Kept != 0:
	case r.Ack.Open:
		r.ss.c.inflight.acks.Add(r.Ack.Ino, by)
	default:
		r.ss.c.inflight.closes.Add(r.Ack.Ino, by)
	}
}

// End records that the hub has the ack, or never will.
func (r *Return) End(acknowledged bool) {
	c := r.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if acknowledged {
		r.ss.startGivesLocked(r.next)
	}
	r.countAckLocked(-1)
	c.mu.Broadcast()
}
