package oplog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Publish is a publish whose content is uploaded. While it is staged, it waits to share a command with deferred ops. A publish
// never overtakes the deferred ops of its own file, so this is how one of those ops can follow it. It also saves an fsync a
// round trip.
type Publish struct {
	Session uint64 // the number of the session for which its root is pinned
	Op      *namespace.Publish
	Seq     uint64 // the newest journal record in it

	Done   chan struct{}      // closed once a staged publish has the fields below
	Sent   bool               // it counts as in flight, so the hub may have applied it even after an error
	Result namespace.OpResult // the hub's answer, which may be a refusal
	Err    error              // why there is no answer
}

// ErrOutdated means that a deferred op follows newer content than a staged publish has.
var ErrOutdated = fmt.Errorf("the file has changed since its upload: %w", fabric.Unavailable)

// Stage lets a publish go with the next batch that can take it.
func (l *Log) Stage(p *Publish) {
	p.Done = make(chan struct{})
	l.staged[p.Op.Ino] = p
	l.Wake()
}

// Unstage fails a publish, unless it has been sent.
func (l *Log) Unstage(p *Publish, err error) {
	if l.staged[p.Op.Ino] == p {
		delete(l.staged, p.Op.Ino)
		p.Err = err
		close(p.Done)
	}
}

// UnstageFile fails the staged publish of a file, if there is one.
func (l *Log) UnstageFile(ino fabric.Ino, err error) {
	if p := l.staged[ino]; p != nil {
		l.Unstage(p, err)
	}
}

// UnstageAll fails all staged publishes.
func (l *Log) UnstageAll(err error) {
	for _, p := range l.staged {
		l.Unstage(p, err)
	}
}

// Batch is deferred ops, with the publishes and promises that they follow. The hub applies all of it or nothing.
type Batch struct {
	Steps     Point // the deferred ops, ascending; they become the steps of a namespace.Reintegrate
	Publishes []*Publish
	Promises  []namespace.Promise
	Bytes     int // of the steps and publishes

	outdated []*Publish // staged ones that lack what an op follows
}

// The limits of a batch. Together with the ops about markers, it stays below namespace.MaxCommand and namespace.MaxOps.
const (
	batchBytes   = 640 << 10
	maxPublishes = 768
	MaxPromises  = 17 * MaxFollowed
	// MaxFollowed limits the versions that one deferred op follows.
	MaxFollowed = 128
	// maxTied limits the deferred ops that must share a batch.
	maxTied = 512
	// publishBytes is the size of a publish without its inline content.
	publishBytes = 128
)

func (b *Batch) fits() bool {
	hasFewEnough := len(b.Steps) <= namespace.MaxSteps && len(b.Publishes) <= maxPublishes && len(b.Promises) <= MaxPromises
	return hasFewEnough && b.Bytes <= batchBytes
}

func (b *Batch) has(seq uint64) bool {
	_, found := slices.BinarySearch(b.Steps, seq)
	return found
}

func (b *Batch) addPublish(p *Publish) {
	if !slices.Contains(b.Publishes, p) {
		b.Publishes = append(b.Publishes, p)
		b.Bytes += publishBytes + len(p.Op.Content.Inline)
	}
}

// Files tells a batch about the files that its ops follow.
type Files interface {
	// Awaited reports whether a version is unpublished.
	Awaited(order.Version) bool
	// Promising reports whether a promise of a file is in flight.
	Promising(fabric.Ino) bool
	// Promise returns the promise of a version, if one may be sent now.
	Promise(*order.Rule, order.Version) (namespace.Promise, bool)
}

// Lingering returns how much longer the oldest op waits for others to join it.
func (l *Log) Lingering(now fabric.Instant, linger time.Duration) time.Duration {
	if len(l.ops) == 0 || l.awaited > 0 {
		return 0
	}
	return max(0, linger-now.Sub(l.ops[0].Since))
}

// Longest returns the largest batch that a session may send now.
func (l *Log) Longest(session uint64, files Files) Batch {
	ends := queueEnds{}
	var outdated []*Publish
	for {
		b, ties, more := l.gather(session, files, ends)
		outdated = append(outdated, more...)
		wasCut := l.cutOpenTies(&b, ties, ends)
		if !wasCut {
			b.outdated = outdated
			return b
		}
	}
}

// queueEnds has the first op of some queues that stays out of a batch.
type queueEnds map[uint64]uint64

func (e queueEnds) excludes(p *Op) bool {
	end, ok := e[p.Rule.Queue]
	return ok && p.seq >= end
}

// tie says that an op may leave only together with another.
type tie struct{ op, with *Op }

// gather takes the ops whose predecessors and files are ready, as far as they fit. The batch may lack ops that are tied to them.
func (l *Log) gather(session uint64, files Files, ends queueEnds) (b Batch, ties []tie, outdated []*Publish) {
	for p := range l.From(0) {
		if ends.excludes(p) {
			continue
		}
		larger := b
		larger.Steps = append(larger.Steps, p.seq)
		larger.Bytes += p.Bytes
		behind := slices.ContainsFunc(p.after, func(seq uint64) bool { return l.queued(seq) != nil && !b.has(seq) })
		isReady := !behind && p.journaling != appending
		if isReady {
			isReady = l.addFiles(&larger, p, session, files)
		}
		if !isReady {
			ends[p.Rule.Queue] = p.seq
			outdated = append(outdated, larger.outdated...)
			continue
		}
		if !larger.fits() {
			break
		}
		b = larger
		for _, seq := range l.tiedTo(p, files) {
			if with := l.queued(seq); with != nil {
				ties = append(ties, tie{p, with})
			}
		}
	}
	return b, ties, outdated
}

// addFiles adds the publishes or promises of the files that an op follows, and reports whether all of them are ready.
func (l *Log) addFiles(b *Batch, p *Op, session uint64, files Files) bool {
	for _, v := range l.awaitedBy(p, files) {
		staged := l.staged[v.Ino]
		added := b.follow(staged, session, p, v, files)
		if added {
			continue
		}
		if staged != nil && staged.Seq < v.Seq && l.lastOf[v.Ino] != 0 { // it may never get a batch without this op
			b.outdated = append(b.outdated, staged)
		}
		return false
	}
	return true
}

// awaitedBy returns the unpublished versions that an op must keep behind.
func (l *Log) awaitedBy(p *Op, files Files) []order.Version {
	if len(p.Rule.Follows) == 0 || !l.needsFiles(p) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Rule.Follows), func(v order.Version) bool { return !files.Awaited(v) })
}

// tiedTo returns the ops without which an op must not leave.
func (l *Log) tiedTo(p *Op, files Files) (with Point) {
	for _, v := range l.awaitedBy(p, files) {
		with = with.With(l.lastOf[v.Ino])
	}
	if l.needsFiles(p) {
		with = with.With(p.replacedBy)
	}
	return with
}

// cutOpenTies ends the queues before the ops whose ties the batch does not close, and reports whether there are any.
func (l *Log) cutOpenTies(b *Batch, ties []tie, ends queueEnds) (cut bool) {
	for _, t := range slices.Backward(ties) { // in this order, one pass follows a whole chain of ties
		if !b.has(t.with.seq) || ends.excludes(t.with) {
			ends[t.op.Rule.Queue] = t.op.seq
			cut = true
		}
	}
	return cut
}

// follow adds the publish or the promise of a version that an op follows, and reports whether there is one. staged may be nil.
func (b *Batch) follow(staged *Publish, session uint64, op *Op, v order.Version, files Files) bool {
	hasVersion := staged != nil && staged.Seq >= v.Seq
	if hasVersion && staged.maySend(session, files) {
		b.addPublish(staged)
		return true
	}
	if op.Rule.UndoLog == 0 {
		return false
	}
	promise, ok := files.Promise(&op.Rule, v)
	if ok {
		b.Promises = append(b.Promises, promise)
	}
	return ok
}

// maySend reports whether the publish's root is pinned for a session, and no promise of its file is in flight.
func (p *Publish) maySend(session uint64, files Files) bool {
	return p.Session == session && !files.Promising(p.Op.Ino)
}

// MayHavePromised reports whether an op with an undo log follows a file.
func (l *Log) MayHavePromised(ino fabric.Ino) bool {
	return slices.ContainsFunc(l.Followers(ino), func(seq uint64) bool { return l.queued(seq).Rule.UndoLog != 0 })
}

// HeldUp reports whether somebody waits for an op that is left out of a batch, probably because of an upload.
func (l *Log) HeldUp(b *Batch) bool {
	for p := range l.From(0) {
		if p.awaited && p.hindered && !b.has(p.seq) {
			return true
		}
	}
	return false
}

// Fill adds the other staged publishes whose files have no ops outside the batch. All its publishes then count as sent.
func (l *Log) Fill(b *Batch, session uint64, files Files) {
	ready := slices.DeleteFunc(slices.Collect(maps.Values(l.staged)), func(p *Publish) bool {
		last := l.lastOf[p.Op.Ino]
		wouldOvertakeOps := last != 0 && !b.has(last)
		return wouldOvertakeOps || !p.maySend(session, files)
	})
	slices.SortFunc(ready, func(a, b *Publish) int { return cmp.Compare(a.Seq, b.Seq) })
	for _, p := range ready {
		larger := *b
		larger.addPublish(p)
		if !larger.fits() {
			break
		}
		*b = larger
	}
	for _, p := range b.Publishes {
		delete(l.staged, p.Op.Ino)
		p.Sent = true
	}
	for _, p := range b.outdated {
		l.Unstage(p, ErrOutdated)
	}
}

// Ops returns the ops of a batch. The caller must not change or keep them.
func (l *Log) Ops(b *Batch) (ops []*Op) {
	for _, seq := range b.Steps {
		ops = append(ops, l.queued(seq))
	}
	return ops
}

// Command returns the ops of a batch as the session with a tag sends them. group must follow them.
func (l *Log) Command(b *Batch, session uint32) (ops []namespace.Op, group *namespace.Ordered) {
	group = &namespace.Ordered{Promises: b.Promises}
	if len(b.Steps) > 0 {
		op := &namespace.Reintegrate{}
		for _, p := range l.Ops(b) {
			op.Steps = append(op.Steps, p.inSession(session))
			group.Steps = append(group.Steps, namespace.StepOrder{Writer: p.Rule.UndoLog, Skip: p.Skip})
		}
		ops = append(ops, op)
	}
	for _, p := range b.Publishes {
		ops = append(ops, p.Op)
		group.Published = append(group.Published, p.Seq)
	}
	return ops, group
}

// Queues returns the op that must follow the group of a batch.
func (l *Log) Queues(b *Batch) *namespace.Queues {
	op := &namespace.Queues{Known: slices.Clone(l.known)}
	if n := l.leavingInOrder(b.Steps); n > 0 {
		op.Through = l.ops[n-1].Number
	}
	running := map[*jobs.Job]bool{}
	for _, p := range l.Ops(b) {
		if _, asked := running[p.Job]; !asked {
			running[p.Job] = p.Job.Runs()
		}
		op.Steps = append(op.Steps, namespace.QueuedStep{Queue: p.Rule.Queue, Running: running[p.Job]})
	}
	return op
}
