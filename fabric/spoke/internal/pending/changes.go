package pending

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/recent"
)

// Changes has the deferred ops. A deferred op is a change of names or attributes that the node applies to its cache, journals and
// acknowledges by itself, and sends to the hub later. Deferring is only an optimization: in any doubt the op goes to the hub. See
// "Deferred operations" in docs/internals/coherence.md.
type Changes struct {
	*node
	files  *Files
	losses *Losses

	quotas   inodeQuotas
	refusal  error                        // see Refusal; no op is deferred while it is set
	stopping bool                         // see Stop
	requests recent.Map[requestKey, bool] // NFS requests seen recently
	began    fabric.Instant               // when serving began
}

// Refusal returns why the hub has refused the last batch, or nil. Whoever waits for deferred ops fails with it.
func (cs *Changes) Refusal() error { return cs.refusal }

// BeginServing records that the replay is over.
func (cs *Changes) BeginServing() { cs.began = cs.env.Now() }

// Stop sends all further changes to the hub, so that the queues stay empty once they have drained.
func (cs *Changes) Stop() { cs.stopping = true }

// numberRange is what is left of the numbers that the hub has reserved for a session's deferred ops and their new inodes.
type numberRange struct {
	next, left uint64
	wanted     bool // a new range has been requested and will replace this one
}

// RefillNumbers requests a new range before the current one runs out.
func (cs *Changes) RefillNumbers() {
	numbers := &cs.sess.numbers
	if numbers.left < namespace.Allotment/4 && !numbers.wanted {
		numbers.wanted = true
		cs.ops.Wake()
	}
}

// requestKey identifies one op of an NFS request. A CREATE has both a Make and a SetAttr.
type requestKey struct {
	key     [16]byte
	setAttr bool
}

// NoteRequest records an op. If it is not certainly new, the op must not be deferred, because only the hub has the first reply.
func (cs *Changes) NoteRequest(op namespace.Op) (isNew bool) {
	key, marked := namespace.RequestOf(op)
	if !marked {
		return true
	}
	_, setAttr := op.(*namespace.SetAttr)
	request := requestKey{key, setAttr}
	if cs.requests.Get(request) {
		return false
	}
	cs.requests.Put(request, true)
	// We do not know the requests of an earlier process, but none of them can name an inode that this one created.
	isMadeHere := func(ino fabric.Ino) bool { return cs.names.Known(ino).IsMadeHere() }
	return cs.env.Now().Sub(cs.began) >= namespace.RequestLife || slices.ContainsFunc(namespace.Subjects(op), isMadeHere)
}

// Request is an op that a caller wants deferred.
type Request struct {
	Op     namespace.Op
	Rule   order.Rule
	Writer order.Writer
	Job    *jobs.Job // nil if it is unknown
	// DurableAtSpoke means that the caller relies on the journal, as under durable=spoke.
	DurableAtSpoke bool
	// Retransmittable means that the request may have succeeded before, so that only the hub can refuse it.
	Retransmittable bool
	// Losses, if not nil, is the writer's order.State.Losses when the call began. After a further loss, the op is not deferred.
	Losses *int
}

// IsWorthWaiting reports whether an op could be deferred once there is room for it.
func (cs *Changes) IsWorthWaiting(req *Request) bool {
	return len(req.Rule.Follows) <= oplog.MaxFollowed && !cs.wouldWaitForOthers(req.Rule.Queue) && cs.IsDeferrable(req.Op)
}

// wouldWaitForOthers reports whether a new op of a queue would wait for another writer's upload.
func (cs *Changes) wouldWaitForOthers(queue uint64) bool {
	oldest := cs.ops.Oldest()
	switch {
	case oldest == nil || !oldest.Hindered():
		return false
	case oldest.Rule.Queue == 0: // all writers share that queue, so it counts once it has waited for longer than a bundle may take
		return cs.env.Now().Sub(oldest.Since) > 30*cs.cfg.Quiet
	}
	return oldest.Rule.Queue != queue && cs.IsFull()
}

// IsFull reports whether the queues have no room for another op.
func (cs *Changes) IsFull() bool { return cs.ops.Bytes() >= cs.cfg.Backlog }

// MustLeaveBefore returns the queued ops that must reach the hub before a deferrable op may join them. The op has its
// ExpectEntries.
func (cs *Changes) MustLeaveBefore(req *Request) oplog.Point {
	p := &oplog.Op{Op: req.Op, Rule: req.Rule, Since: cs.env.Now()}
	target := cs.files.unpublished[p.Target()]
	dropsWrites := p.Destroys() && target != nil && target.State().Nlink == 1
	return cs.ops.MustLeaveBefore(p, dropsWrites)
}

// MakeRoom asks for the numbers, the reservation and the space in the queues that an op needs. The wait for them is over once
// isSettled reports true, whether or not they have come.
func (cs *Changes) MakeRoom(req *Request) (isSettled func() bool) {
	ss := cs.sess
	credit := cs.reserveInode(req.Op)
	cs.RefillNumbers()
	if cs.IsFull() {
		cs.ops.Expedite(cs.ops.All())
	}
	return func() bool {
		awaitsNumbers := ss.numbers.left == 0 && ss.numbers.wanted
		hasRoom := !cs.IsFull() && !awaitsNumbers && !credit.isRefilling()
		isHopeless := cs.refusal != nil || ss != cs.sess || cs.wouldWaitForOthers(req.Rule.Queue)
		return hasRoom || isHopeless
	}
}

// ConflictsWithCommands reports whether a command or a publish in flight may change what an op touches.
func (cs *Changes) ConflictsWithCommands(op namespace.Op) bool {
	subjects := namespace.Subjects(op)
	return cs.names.MayBeChanging(subjects) || slices.ContainsFunc(subjects, cs.files.IsPublishing)
}

// Deferred is an op that has been answered without the hub.
type Deferred struct {
	Result namespace.OpResult

	// The rest is set if the op has changed something.
	Op      *oplog.Op
	Seq     uint64          // the op's number in the oplog.Log, not in the journal
	Flush   []*dirty.File   // as from Files.Follow
	Removed dirty.Discarded // of the file that the op has removed
}

// Enqueue decides an op and queues it. ok is false if the op must go to the hub instead. Otherwise Apply must follow if d.Op is set.
func (cs *Changes) Enqueue(ss *Session, req *Request) (d Deferred, ok bool) {
	cs.ExpectEntries(req.Op)
	if !cs.mayDefer(ss, req) {
		return d, false
	}
	subjects := namespace.Subjects(req.Op)
	credit := cs.reserveInode(req.Op)
	if credit.isUsedUp() || !cs.shareQuotaTree(subjects) {
		return d, false // only the hub knows whether the quota allows it
	}
	marked := req.DurableAtSpoke && cs.markers.HasRoom() && !slices.ContainsFunc(subjects, cs.isUnmarked)
	step := namespace.DeferredOp{Number: ss.numbers.next, At: cs.clock.Next(), Op: req.Op, Marked: marked}
	if target := cs.names.Known(step.Target()); target != nil {
		step.Base = target.State().Iver
		step.Open = target.Opens > 0 || cs.closed.Keeps(target.Ino)
	}
	d.Result = cs.names.Predict(&step)
	if d.Result.Code != fabric.OK {
		return d, !req.Retransmittable
	}
	d.Op = &oplog.Op{DeferredOp: step, Rule: req.Rule, Job: req.Job, Since: cs.env.Now(), History: ss.History}
	d.Op.LockedIn = cs.lockTag(req.Writer.UID, req.Job)
	ss.numbers.next++
	ss.numbers.left--
	if credit != nil {
		credit.left--
		credit.unsent++
		d.Op.Tree = d.Result.Attr.Tree
	}
	cs.push(req.Writer, &d)
	return d, true
}

func (cs *Changes) mayDefer(ss *Session, req *Request) bool {
	queueAccepts := !cs.stopping && cs.refusal == nil && cs.ops.Unjournaled() == 0
	if !queueAccepts || ss != cs.sess || ss.numbers.left == 0 {
		return false
	}
	lostMeanwhile := req.Losses != nil && *req.Losses != cs.closed.State(req.Writer, 0).Losses
	if lostMeanwhile || req.Job.Err() != nil || slices.ContainsFunc(req.Rule.Follows, cs.files.isParking) {
		return false
	}
	if !cs.IsDeferrable(req.Op) || cs.ConflictsWithCommands(req.Op) {
		return false
	}
	return len(cs.MustLeaveBefore(req)) == 0
}

func (cs *Changes) isUnmarked(ino fabric.Ino) bool { return !cs.isMarked(ino) }

// shareQuotaTree reports whether cached inodes all count against the same quota, or all against none.
func (cs *Changes) shareQuotaTree(inos []fabric.Ino) bool {
	tree := cs.names.Known(inos[0]).State().Tree
	return !slices.ContainsFunc(inos, func(ino fabric.Ino) bool { return cs.names.Known(ino).State().Tree != tree })
}

// push adds an op to its writer's queue, behind those of its files that are still unpublished.
func (cs *Changes) push(who order.Writer, d *Deferred) {
	p := d.Op
	p.Rule.Follows = slices.DeleteFunc(slices.Clone(p.Rule.Follows), func(v order.Version) bool { return !cs.files.hubLacks(v) })
	followsUnmarked := slices.ContainsFunc(p.Rule.Follows, func(v order.Version) bool { return !cs.isMarked(v.Ino) })
	d.Seq = cs.ops.Push(*p, p.Marked && !followsUnmarked)
	cs.closed.Follow(who, p.Rule.Follows, d.Seq)
	if p.Rule.Waits() {
		d.Flush = cs.files.Follow(p.Rule.Follows)
	}
}

// Apply applies a queued op to the cached names. The caller has given a new inode the W of its directory.
func (cs *Changes) Apply(d *Deferred) {
	if ino := d.Op.Made(); ino != 0 && d.Op.Marked {
		cs.markers.Inherit(&cs.sess.Markers, ino)
	}
	cs.names.ApplyDeferred(d.Op.Op, d.Result)
	if names.IsGone(&d.Result) {
		gone := cs.names.Known(d.Result.Lost.Ino)
		d.Removed = cs.files.DiscardGone(gone)
		cs.ops.UnstageFile(gone.Ino, dirty.ErrDiscarded)
	}
}
