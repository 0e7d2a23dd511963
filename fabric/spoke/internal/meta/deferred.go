package meta

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// A deferred op is a change of names or attributes that the node applies to its cache, journals and acknowledges by
// itself, and sends to the hub later. Deferring is only an optimization: in any doubt the op goes to the hub. See
// "Deferred operations" in docs/design/coherence.md.

// inoRange is what is left of the numbers that the hub has reserved for the session's deferred ops and their new
// inodes.
type inoRange struct {
	next, left uint64
	wanted     bool // a new range has been requested and will replace this one
}

// refillInoRangeLocked requests a new range before the current one runs out.
func (c *Cache) refillInoRangeLocked() {
	if n := &c.sess.inoRange; n.left < namespace.Allotment/4 && !n.wanted {
		n.wanted = true
		c.ops.Wake()
	}
}

// requestKey identifies one op of an NFS request. A CREATE has both a Make and a SetAttr.
type requestKey struct {
	key     [16]byte
	setAttr bool
}

// mayBeRetransmissionLocked records an op and reports whether its request may have been seen before. Such an op must
// not be deferred, because only the hub has the first reply.
func (c *Cache) mayBeRetransmissionLocked(op namespace.Op) bool {
	key, marked := namespace.RequestOf(op)
	if !marked {
		return false
	}
	_, setAttr := op.(*namespace.SetAttr)
	r := requestKey{key, setAttr}
	if c.requests.Get(r) {
		return true
	}
	c.requests.Put(r, true)
	// We do not know the requests of an earlier process, but none of them can name an inode that this one created.
	return c.env.Now().Sub(c.began) < namespace.RequestLife && !slices.ContainsFunc(namespace.Subjects(op), func(ino fabric.Ino) bool {
		return c.table.Known(ino).IsMadeHere()
	})
}

// BeginServing records that the hub has all ops of earlier processes.
func (c *Cache) BeginServing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.began = c.env.Now()
}

// StopDeferring sends all further changes to the hub, so that the queues stay empty once they have drained.
func (c *Cache) StopDeferring() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
}

// IsNewRequest records an op, and reports whether it is certainly no retransmission. Only such an op may be deferred.
func (c *Cache) IsNewRequest(op namespace.Op) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.mayBeRetransmissionLocked(op)
}

// AwaitRoom waits until the queue, the reservations and the commands in flight allow an op to be deferred. It returns the session
// for Defer, or nil if the op must go to the hub.
func (c *Cache) AwaitRoom(ctx context.Context, req *Request) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	op := req.Op
	if len(req.Rule.Follows) > oplog.MaxFollowed || c.wouldWaitForOthersLocked(req.Rule.Queue) || !c.deferrableLocked(op) {
		return nil, nil
	}
	if err := c.awaitDeferredLocked(ctx, c.mustLeaveBeforeLocked(req)); err != nil {
		return nil, err
	}
	ss := c.sess
	credit := c.inodeQuotaForLocked(op)
	c.refillInoRangeLocked()
	if c.isBacklogFullLocked() {
		c.ops.Expedite(c.ops.All())
	}
	err := c.mu.Await(ctx, c.env, func() bool {
		hasRoom := !c.isBacklogFullLocked() && (ss.inoRange.left > 0 || !ss.inoRange.wanted) && !credit.refilling()
		return hasRoom || c.opsErr != nil || ss != c.sess || c.wouldWaitForOthersLocked(req.Rule.Queue)
	})
	if err != nil || c.isBacklogFullLocked() {
		return nil, err
	}
	c.awaitInflightLocked(ctx, op)
	return ss, nil
}

func (c *Cache) isBacklogFullLocked() bool { return c.ops.Bytes() >= c.cfg.Backlog }

// wouldWaitForOthersLocked reports whether a new op of a queue would wait for another writer's upload. It then goes to the hub.
func (c *Cache) wouldWaitForOthersLocked(queue uint64) bool {
	oldest := c.ops.Oldest()
	switch {
	case oldest == nil || !oldest.Hindered():
		return false
	case oldest.Rule.Queue == 0: // all writers share that queue, so it counts once it has waited for longer than a bundle may take
		return c.env.Now().Sub(oldest.Since) > 30*c.cfg.Quiet
	}
	return oldest.Rule.Queue != queue && c.isBacklogFullLocked()
}

// mustLeaveBeforeLocked returns the queued ops that must reach the hub before a deferrable op may join them.
func (c *Cache) mustLeaveBeforeLocked(req *Request) oplog.Point {
	p := &oplog.Op{DeferredOp: namespace.DeferredOp{Op: req.Op}, Rule: req.Rule, Since: c.env.Now()}
	n := c.unpublished[p.Target()]
	drops := p.Destroys() && n != nil && n.State().Nlink == 1
	return c.ops.MustLeaveBefore(p, drops)
}

// inflightWait bounds awaitInflightLocked, because a command may itself be waiting for another site.
const inflightWait = time.Second

// awaitInflightLocked waits for the commands in flight that conflict with op, which usually takes a round trip. Without
// this, concurrent callers in one directory would keep forcing each other to the hub.
func (c *Cache) awaitInflightLocked(ctx context.Context, op namespace.Op) {
	if !c.conflictsLocked(op) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inflightWait)
	defer cancel()
	begun := c.inflight.begun
	_ = c.mu.Await(ctx, c.env, func() bool { return !c.conflictsLocked(op) || c.inflight.ended >= begun }) // the caller checks again
}

// deferrableLocked reports whether everything that op depends on is cached and under W. It fills in the op's Expect
// fields.
func (c *Cache) deferrableLocked(op namespace.Op) bool {
	owns := c.ownsLocked
	if _, ok := op.(*namespace.Remove); ok {
		owns = c.ownsForRemovalLocked
	}
	var found [2]namespace.Expect
	for i, t := range names.ChangedBy(op) {
		if !owns(t.Dir) || c.table.KnownDir(t.Dir) == nil || fabric.CheckName(t.Name) != fabric.OK {
			return false
		}
		found[i].Ino = c.table.KnownDir(t.Dir).At(t.Name).Ino
	}
	switch o := op.(type) {
	case *namespace.Make:
		return o.Name != "" && found[0].Ino == 0
	case *namespace.Link:
		return found[0].Ino == 0 && c.ownsLocked(o.Ino)
	case *namespace.SetAttr:
		return c.ownsLocked(o.Ino)
	case *namespace.Remove:
		o.Expect = found[0]
		d := c.table.KnownDir(o.Expect.Ino)
		return owns(o.Expect.Ino) && (d == nil || !d.HasMoreThan(0))
	case *namespace.Rename:
		o.Src = found[0]
		o.Dst = found[1]
		return o.Mode != fabric.RenameExchange && o.Src != o.Dst && (o.Dst.Ino == 0 || c.ownsForRemovalLocked(o.Dst.Ino)) &&
			c.ownsFileLocked(o.Src.Ino)
	}
	return false
}

// ownsLocked reports whether deferred ops may touch an inode. A directory must be under W and completely cached. Any
// other inode must have been created by a deferred op and been under W ever since, so that no other node has it open.
func (c *Cache) ownsLocked(ino fabric.Ino) bool {
	if !c.ownsForRemovalLocked(ino) {
		return false
	}
	if n := c.table.Known(ino); n.State().Type != fabric.TypeDir {
		return n.IsPrivate()
	}
	return c.table.KnownDir(ino).HasNextCookie()
}

// ownsFileLocked is ownsLocked for an inode that must not be a directory.
func (c *Cache) ownsFileLocked(ino fabric.Ino) bool {
	return c.ownsLocked(ino) && c.table.Known(ino).State().Type != fabric.TypeDir
}

// Request is an op that a caller wants deferred.
type Request struct {
	Op     namespace.Op
	Rule   order.Rule
	Writer order.Writer
	Job    *jobs.Job // nil if it is unknown
	// Durable means that the caller relies on the journal, as under durable=spoke.
	Durable bool
	// Retransmittable means that the request may have succeeded before, so that only the hub can refuse it.
	Retransmittable bool
	// Losses, if not nil, is the writer's order.State.Losses when the call began. After a further loss, the op is not deferred.
	Losses *int
}

// Deferred is an op that has been answered without the hub.
type Deferred struct {
	Result    namespace.OpResult
	Conflicts int // Cache.Conflicts at that moment

	// The rest is set if the op has changed something. The caller must journal Op and call Journaled, before anybody defers
	// another op.
	Op      *oplog.Op
	Seq     uint64
	Flush   []*dirty.File   // as from Follow
	Removed dirty.Discarded // of the file that the op has removed
}

// Defer applies an op to the cache and queues it, in one step. ok is false if the op must go to the hub instead.
func (c *Cache) Defer(ss *Session, req *Request) (d Deferred, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mayDeferLocked(ss, req) {
		return d, false
	}
	subjects := namespace.Subjects(req.Op)
	credit := c.inodeQuotaForLocked(req.Op)
	if credit != nil && credit.left <= 0 || !c.sameQuotaTree(subjects) {
		return d, false // only the hub knows whether the quota allows it
	}
	covered := req.Durable && c.markers.HasRoom() &&
		!slices.ContainsFunc(subjects, func(ino fabric.Ino) bool { return !c.hasMarkerLocked(ino) })
	step := namespace.DeferredOp{Number: ss.inoRange.next, At: c.clock.next(), Op: req.Op, Marked: covered}
	if n := c.table.Known(step.Target()); n != nil {
		step.Base = n.State().Iver
		step.Open = n.Opens > 0 || c.closed.Keeps(n.Ino)
	}
	d = Deferred{Result: c.table.Predict(&step), Conflicts: c.conflicts}
	if d.Result.Code != fabric.OK {
		return d, !req.Retransmittable
	}
	d.Op = &oplog.Op{DeferredOp: step, Rule: req.Rule, Job: req.Job, Since: c.env.Now(), LockedIn: c.lockTagLocked(), History: ss.History}
	ss.inoRange.next++
	ss.inoRange.left--
	if credit != nil {
		credit.left--
		credit.unsent++
		d.Op.Tree = d.Result.Attr.Tree
	}
	c.enqueueLocked(req.Writer, &d)
	c.applyDeferredLocked(&d)
	return d, true
}

func (c *Cache) mayDeferLocked(ss *Session, req *Request) bool {
	if ss != c.sess || c.stopping || c.opsErr != nil || ss.inoRange.left == 0 || c.ops.Unjournaled() != 0 || req.Job.Err() != nil {
		return false
	}
	if req.Losses != nil && *req.Losses != c.closed.State(req.Writer, 0).Losses {
		return false
	}
	parking := func(v order.Version) bool { return c.unpublished[v.Ino] != nil && c.unpublished[v.Ino].File.Parking() }
	return c.deferrableLocked(req.Op) && !c.conflictsLocked(req.Op) && !slices.ContainsFunc(req.Rule.Follows, parking) &&
		len(c.mustLeaveBeforeLocked(req)) == 0
}

// enqueueLocked adds an op to the queue, behind those of its files that are still unpublished.
func (c *Cache) enqueueLocked(who order.Writer, d *Deferred) {
	p := d.Op
	p.Rule.Follows = slices.DeleteFunc(slices.Clone(p.Rule.Follows), func(v order.Version) bool {
		return !c.followedFileLocked(v.Ino).Lacks(v)
	})
	protected := p.Marked && !slices.ContainsFunc(p.Rule.Follows, func(v order.Version) bool { return !c.hasMarkerLocked(v.Ino) })
	d.Seq = c.ops.Push(*p, protected)
	c.closed.Follow(who, p.Rule.Follows, d.Seq)
	if p.Rule.Waits() {
		d.Flush = c.followLocked(p.Rule.Follows)
	}
}

// applyDeferredLocked applies a queued op to the cache.
func (c *Cache) applyDeferredLocked(d *Deferred) {
	p, r := d.Op, &d.Result
	if m, ok := p.Op.(*namespace.Make); ok {
		c.notesOf(m.Dir).creates.deferred++
		c.stepLocked(c.sess, rights.Made{Ino: r.Attr.Ino})
		if p.Marked {
			c.markers.Inherit(&c.sess.markers, r.Attr.Ino)
		}
	}
	c.table.ApplyDeferred(p.Op, *r)
	c.noteResultsLocked([]namespace.Op{p.Op}, []namespace.OpResult{*r})
	for _, ino := range p.Inodes() {
		c.noteUseLocked(ino, p.Since)
	}
	c.removals.noteRemoved(r.Lost.Ino, p.Since, &c.cfg)
	if names.IsGone(r) {
		n := c.table.Known(r.Lost.Ino)
		delete(c.unpublished, n.Ino)
		d.Removed = n.File.Discard()
		c.ops.UnstageFile(n.Ino, dirty.ErrDiscarded)
	}
}

// Journaled records where the journal has the op of the last Defer, in so many bytes. r is nil if the journal has refused it.
func (c *Cache) Journaled(r *oplog.Record, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Journaled(r, bytes)
	c.mu.Broadcast()
}

// Conflicts returns how many deferred ops the hub has parked or skipped so far.
func (c *Cache) Conflicts() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conflicts
}

// sameQuotaTree reports whether cached inodes all count against the same quota, or all against none.
func (c *Cache) sameQuotaTree(inos []fabric.Ino) bool {
	tree := c.table.Known(inos[0]).State().Tree
	return !slices.ContainsFunc(inos, func(ino fabric.Ino) bool { return c.table.Known(ino).State().Tree != tree })
}
