package oplog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Publish is a publish whose content is uploaded. While it is staged, it waits to share a command with deferred ops. A publish
// never overtakes the deferred ops of its own file, so this is how one of those ops can follow it. It also saves an fsync a
// round trip.
type Publish struct {
	Session uint64 // the number of the session for which its root is pinned
	Op      *namespace.Publish
	Seq     uint64 // the newest journal record in it

	Done   chan struct{} // closed once a staged publish has the fields below
	Sent   bool
	Result namespace.OpResult
	Err    error
}

// ErrOutdated means that a deferred op follows newer content than a staged publish has.
var ErrOutdated = fmt.Errorf("the file has changed since its upload: %w", fabric.Unavailable)

// Stage lets a publish go with the next batch that can take it.
func (q *Queue) Stage(p *Publish) {
	p.Done = make(chan struct{})
	q.staged[p.Op.Ino] = p
	q.Wake()
}

// Staged returns the number of staged publishes.
func (q *Queue) Staged() int { return len(q.staged) }

// Unstage fails a publish, unless it has been sent.
func (q *Queue) Unstage(p *Publish, err error) {
	if q.staged[p.Op.Ino] == p {
		delete(q.staged, p.Op.Ino)
		p.Err = err
		close(p.Done)
	}
}

// UnstageAll fails all staged publishes.
func (q *Queue) UnstageAll(err error) {
	for _, p := range q.staged {
		q.Unstage(p, err)
	}
}

// Batch is the oldest deferred ops, with the publishes and promises that they follow. The hub applies all of it or nothing.
type Batch struct {
	Steps     int
	Publishes []*Publish
	Promises  []namespace.Promise
	Bytes     int // of the steps and publishes
}

// The limits of a batch. Together with the ops about markers, it stays below namespace.MaxCommand and namespace.MaxOps.
const (
	batchBytes   = 640 << 10
	maxPublishes = 768
	MaxPromises  = (maxTied + 1) * MaxFollowed
	// MaxFollowed limits the versions that one deferred op follows.
	MaxFollowed = 128
	// maxTied limits the deferred ops that must share a batch; see Queue.tie.
	maxTied = 16
)

func (b *Batch) fits() bool {
	return b.Steps <= namespace.MaxSteps && b.Bytes <= batchBytes && len(b.Publishes) <= maxPublishes && len(b.Promises) <= MaxPromises
}

func (b *Batch) addPublish(p *Publish) {
	const fields = 128
	if !slices.Contains(b.Publishes, p) {
		b.Publishes = append(b.Publishes, p)
		b.Bytes += fields + len(p.Op.Content.Inline)
	}
}

// Files tells a batch about the files that its ops follow.
type Files interface {
	// Awaited reports whether a version is unpublished, and ops must keep behind it.
	Awaited(order.Version) bool
	// Promising reports whether a promise of a file is in flight.
	Promising(fabric.Ino) bool
	// Promise returns the promise of a version, if one may be sent now.
	Promise(*order.Rule, order.Version) (namespace.Promise, bool)
}

// Lingering returns how much longer the oldest op waits for others to join it.
func (q *Queue) Lingering(now fabric.Instant, linger time.Duration) time.Duration {
	if len(q.ops) == 0 || q.awaited > q.done {
		return 0
	}
	return max(0, linger-now.Sub(q.ops[0].Since))
}

// Longest returns the longest run of ops that a session may send now.
func (q *Queue) Longest(session uint64, files Files) (longest Batch) {
	var b Batch
	var needed uint64 // the newest op of the files that b publishes or promises
	for i := range q.ops {
		op := &q.ops[i]
		if op.journaling == appending {
			break
		}
		for _, v := range op.Rule.Follows {
			if op.Skip || !files.Awaited(v) {
				continue
			}
			needed = max(needed, q.lastOf[v.Ino])
			if b.follow(q.staged[v.Ino], session, op, v, files) {
				continue
			}
			if p := q.staged[v.Ino]; p != nil && p.Seq < v.Seq && longest.Steps == 0 && q.lastOf[v.Ino] != 0 {
				q.Unstage(p, ErrOutdated)
			}
			return longest
		}
		b.Steps++
		b.Bytes += op.Bytes
		if !b.fits() {
			break
		}
		if needed <= op.seq {
			longest = b
		}
	}
	return longest
}

// follow adds the publish or the promise of a version that an op follows, and reports whether there is one. staged may be nil.
func (b *Batch) follow(staged *Publish, session uint64, op *Op, v order.Version, files Files) bool {
	if staged != nil && staged.Session == session && staged.Seq >= v.Seq && !files.Promising(v.Ino) {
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

// HeldUp reports whether somebody waits for an op that is left out of a batch, probably because of an upload.
func (q *Queue) HeldUp(b *Batch) bool {
	return b.Steps < len(q.ops) && q.awaited >= q.ops[b.Steps].seq && len(q.waiting) > 0
}

// Fill adds the other staged publishes whose files have no ops after the batch. All its publishes then count as sent.
func (q *Queue) Fill(b *Batch, session uint64, files Files) {
	last := q.done + uint64(b.Steps)
	ready := slices.DeleteFunc(slices.Collect(maps.Values(q.staged)), func(p *Publish) bool {
		return p.Session != session || q.lastOf[p.Op.Ino] > last || files.Promising(p.Op.Ino)
	})
	slices.SortFunc(ready, func(a, b *Publish) int { return cmp.Compare(a.Seq, b.Seq) })
	for _, p := range ready {
		larger := *b
		if larger.addPublish(p); !larger.fits() {
			break
		}
		*b = larger
	}
	for _, p := range b.Publishes {
		delete(q.staged, p.Op.Ino)
		p.Sent = true
	}
}

// Command returns the ops of a batch as the session with a tag sends them. If the hub is ordered, group must follow them.
func (q *Queue) Command(b *Batch, session uint32, ordered bool) (ops []namespace.Op, group *namespace.Ordered) {
	group = &namespace.Ordered{Promises: b.Promises}
	if b.Steps > 0 {
		op := &namespace.Reintegrate{}
		for _, p := range q.ops[:b.Steps] {
			op.Steps = append(op.Steps, p.inSession(session, ordered))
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
