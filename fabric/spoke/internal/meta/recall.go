package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Recall starts to give a right back and never blocks. The slow part runs in one Handler.GiveBack per recall, and the hub
// limits the number of recalls.
func (c *Cache) Recall(ss *Session, r rights.Recall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.table.Known(r.Ino); r.Kind == rights.RecallPublish && (n == nil || n.File == nil || n.Opens == 0 && n.File.Clean()) {
		r.Kind = rights.Shared // nobody is writing here, so the requester may as well cache the attributes
	}
	c.startGivesLocked(ss, c.stepLocked(ss, rights.Recalled{Recall: r}))
}

// startGivesLocked starts a goroutine for each Give among the effects. State under R and D stops being used at once.
func (c *Cache) startGivesLocked(ss *Session, out []rights.CacheEffect) {
	for _, e := range out {
		give, ok := e.(rights.Give)
		if !ok {
			continue
		}
		r := give.Recall
		if r.Kind == rights.RecallPublish && give.Had&rights.W != 0 {
			f := c.table.Known(r.Ino).File
			c.env.Go(func() { c.handler.PublishForStat(ss, r, f) })
			continue
		}
		c.guesses.NoteRecall(r.Ino, give.Had)
		c.table.BeginRecall(ss.state.Session, give)
		c.env.Go(func() { c.handler.GiveBack(ss, give) })
	}
}

// Stage is what the node must do next to give a right back.
type Stage uint8

// The stages, in their order. See "Recalls" in docs/design/coherence.md.
const (
	// Invalidating makes observers drop Return.Keys, while W is still usable so that kernels can write back. Invalidated follows.
	Invalidating Stage = iota
	// Flushing sends the changes that were made under W, which accepts no more. Flushed follows.
	Flushing
	// Acknowledging sends Return.Ack. EndReturn follows.
	Acknowledging
)

// Return is a recall that is being carried out.
type Return struct {
	rights.Give
	Stage Stage
	Keys  []fabric.Key
	Ack   rights.Ack
	// InvalidateAgain asks for one more invalidation of the file's pages, which the ack must not wait for. New reads wait for the
	// ack, so that invalidation is the last.
	InvalidateAgain bool

	ss      *Session
	n       *names.Inode // while Invalidating
	reads   uint64       // its readsDuringRecall when the last invalidation began
	rounds  int
	dropped bool                 // the kernels are known to have no pages of it
	next    []rights.CacheEffect // of a recall that waits for this ack
}

// invalidateRounds bounds how often an invalidation is repeated for a file that is read without pause.
const invalidateRounds = 64

// BeginReturn starts to carry out a recall.
func (c *Cache) BeginReturn(ss *Session, g rights.Give) *Return {
	ino := g.Recall.Ino
	r := &Return{Give: g, Ack: rights.Ack{Ino: ino, Seq: g.Recall.Seq}, ss: ss}
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.Had == 0 && !g.Old {
		c.stopUsingLocked(r)
		return r
	}
	r.Keys = []fabric.Key{{Kind: fabric.KeyPages, Ino: ino}}
	if g.Had&rights.D != 0 {
		r.Keys = []fabric.Key{{Kind: fabric.KeyAttr, Ino: ino}}
		if g.Recall.Name != "" {
			r.Keys = append(r.Keys, fabric.Key{Kind: fabric.KeyEntry, Ino: ino, Name: g.Recall.Name})
		}
	}
	r.n = c.table.Ensure(ino)
	r.reads = r.n.ReadsDuringRecall
	c.inflight.invalidations.Add(ino, 1)
	c.mu.Broadcast() // wakes reads that are waiting for the hub
	return r
}

// Invalidated records that observers have dropped the keys. A kernel makes an invalidation wait for the pages that it is reading
// and then keeps them, so the stage is repeated if a read began meanwhile.
func (c *Cache) Invalidated(r *Return) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.rounds++
	r.dropped = r.n.ReadsDuringRecall == r.reads
	r.reads = r.n.ReadsDuringRecall
	if r.dropped || r.rounds == invalidateRounds {
		c.inflight.invalidations.Add(r.Ack.Ino, -1)
		c.stopUsingLocked(r)
	}
}

func (c *Cache) stopUsingLocked(r *Return) {
	if r.Had&rights.W != 0 {
		c.stepLocked(r.ss, rights.Stopped{Ino: r.Ack.Ino})
		r.Stage = Flushing
		return
	}
	if r.Recall.Kind == rights.Shared {
		r.Ack.Kept = r.Had
	}
	c.answerLocked(r)
}

// Flushed records that the hub has the changes, and waits until it has cleared the inode's dirty marker too. With a marker, the hub
// would hold the inode. It fails if the session ends first.
func (c *Cache) Flushed(r *Return) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.mu.Await(r.ss.Ctx, c.env, func() bool { return !c.files.ClearMarker(r.ss.state, r.Ack.Ino) }); err != nil {
		return err
	}
	if r.Recall.Kind == rights.Shared {
		r.Ack.Kept = rights.R
	}
	r.Ack.Kept |= c.table.KeepEntries(r.ss.state.Session, r.Recall)
	c.answerLocked(r)
	return nil
}

// answerLocked completes the ack, and ends the rights that it does not keep.
func (c *Cache) answerLocked(r *Return) {
	ack := &r.Ack
	if n := c.table.Known(ack.Ino); n != nil {
		ack.Open = n.Opens > 0
		n.OpenReported = n.OpenReported || ack.Open
		n.EndRecall(r.ss.state.Session, r.Recall, ack.Kept)
		if !c.files.Has(ack.Ino) {
			c.table.DropIfOutdated(n)
		}
	}
	r.next = c.stepLocked(r.ss, rights.Answered{Ack: *ack})
	r.InvalidateAgain = ack.Open && ack.Kept == 0 && !r.dropped
	r.Stage = Acknowledging
	c.countAckLocked(ack, 1)
}

// countAckLocked counts an ack that keeps nothing. Reads of an open file wait for it, and so do opens of a closed one.
func (c *Cache) countAckLocked(ack *rights.Ack, by int) {
	switch {
	case ack.Kept != 0:
	case ack.Open:
		c.inflight.acks.Add(ack.Ino, by)
	default:
		c.inflight.closes.Add(ack.Ino, by)
	}
}

// EndReturn records that the hub has the ack, or never will.
func (c *Cache) EndReturn(r *Return, acknowledged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if acknowledged {
		c.startGivesLocked(r.ss, r.next)
	}
	c.countAckLocked(&r.Ack, -1)
	c.mu.Broadcast()
}

// Escalated reports whether the recall in progress takes everything, so that reads must stop too.
func (c *Cache) Escalated(ss *Session, ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ss.state.Rights.Taken(ino)
}

// Report answers a RecallReport without waiting for an upload or a deferred op. If ok is false, the caller must handle it as a
// RecallPublish. ack is nil if no answer is needed. See "Attributes of a file that is being written" in docs/design/coherence.md.
func (c *Cache) Report(ss *Session, r rights.Recall) (ack *rights.Ack, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(r.Ino)
	if right, _ := ss.state.Rights.Right(r.Ino); ss != c.sess || n == nil || right&rights.W == 0 {
		return nil, false
	}
	if !c.knowsAttrLocked(n) || !c.keepsWriteLocked(n) {
		return nil, ss.state.Rights.Recalled(r.Ino) // the end of W is an answer too
	}
	ack = &rights.Ack{Ino: r.Ino, Seq: r.Seq, Kept: rights.W | rights.R}
	if n.File != nil && !n.File.Clean() || c.ops.LastOf(r.Ino) != 0 {
		ack.Report = &rights.Report{Attr: c.table.AttrOf(n), Base: n.State().Iver}
	}
	return ack, true
}

// knowsAttrLocked reports whether the cache has all changes of an inode under W, and they are to be published rather
// than parked.
func (c *Cache) knowsAttrLocked(n *names.Inode) bool {
	if !n.IsValid() || c.markers.IsReplaying(n.Ino) {
		return false
	}
	f := n.File
	return f == nil || f.Clean() || !f.Parking() && c.files.WillBePublished(f)
}

// keepsWriteLocked reports whether W on an inode is in use, or could not be given back at once.
func (c *Cache) keepsWriteLocked(n *names.Inode) bool {
	return n.File != nil && (n.Opens > 0 || !n.File.Clean()) || c.ops.Len() > 0 || c.guesses.IsWithinHold(n.Ino)
}
