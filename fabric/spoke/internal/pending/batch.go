package pending

import (
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Batch is the next command of deferred ops, with the changes of markers and reservations that are due.
//
// Ops, and so the results, have a fixed order, in which any part may be missing: one Reintegrate with the Steps, the Publishes, the
// Ordered that makes a group of those and has the Promises, a Queues, and then the ops about markers and reservations.
type Batch struct {
	oplog.Batch
	Ops   []namespace.Op // empty if there is nothing to send
	Skips bool           // some of its deferred ops are skipped
	Parks []fabric.Ino   // the inodes that those create, and that the hub will therefore park
	// HeldUp means that somebody waits for deferred ops that wait for uploads.
	HeldUp bool
	// Linger is how much longer the oldest op waits for others to join it.
	Linger time.Duration

	ss *Session
}

// IsEmpty reports whether the node has no op, marker or reservation that a later batch may have to take.
func (cs *Changes) IsEmpty() bool { return cs.ops.Len()+cs.markers.Len()+len(cs.quotas) == 0 }

// BeginBatch returns what a session is to send now. If that has ops, FinishBatch or FailBatch must come before the next call.
func (cs *Changes) BeginBatch(ss *Session) Batch {
	b := Batch{ss: ss}
	files := followedFiles{cs.files}
	if ss == cs.sess {
		b.Linger = cs.ops.Lingering(cs.env.Now(), cs.cfg.Linger/20)
		if b.Linger == 0 {
			b.Batch = cs.ops.Longest(ss.Number, files)
			b.HeldUp = cs.ops.HeldUp(&b.Batch)
		}
	}
	cs.files.beginPromises(ss, b.Promises)
	cs.ops.Fill(&b.Batch, ss.Number, files)
	for _, p := range b.Publishes {
		cs.files.BeginPublish(p)
	}
	for _, p := range cs.ops.Ops(&b.Batch) {
		b.Skips = b.Skips || p.Skip
		if made := p.Made(); p.Skip && made != 0 {
			b.Parks = append(b.Parks, made)
			cs.losses.FenceOpens(made)
		}
	}
	b.Ops = slices.Concat(cs.groupOf(&b), cs.markers.Requests(&ss.Markers), cs.quotas.requests(&cs.cfg, cs.env.Now()))
	if ss.numbers.wanted {
		b.Ops = append(b.Ops, &namespace.Allot{})
	}
	return b
}

// groupOf returns the ops of a batch that the hub applies as a whole.
func (cs *Changes) groupOf(b *Batch) []namespace.Op {
	ops, group := cs.ops.Command(&b.Batch, b.ss.Tag)
	// The hub watches over the ops of a node from its first Ordered on, and the first op needs a range.
	if len(ops) == 0 && !b.ss.numbers.wanted {
		return ops
	}
	return append(ops, group, cs.ops.Queues(&b.Batch))
}

// followedFiles implements oplog.Files.
type followedFiles struct{ files *Files }

func (f followedFiles) Awaited(v order.Version) bool { return f.files.hubLacks(v) }

func (f followedFiles) Promising(ino fabric.Ino) bool { return f.files.IsPromising(ino) }

func (f followedFiles) Promise(rule *order.Rule, v order.Version) (namespace.Promise, bool) {
	if !f.files.MayPromise(v.Ino) {
		return namespace.Promise{}, false
	}
	return f.files.promise(rule, v), true
}

// FailBatch records that a batch has no results.
func (cs *Changes) FailBatch(b *Batch, err error) {
	for _, p := range b.Publishes {
		p.Err = err
		close(p.Done)
	}
	if len(b.Promises) > 0 {
		cs.files.FinishPromises(b.ss, b.Promises, false)
	}
	sessionGoesOn := b.ss.Ctx.Err() == nil && !env.SessionLost(err)
	if sessionGoesOn {
		cs.refusal = fmt.Errorf("spoke: reintegrate: %w", err)
		cs.ops.UnstageAll(cs.refusal)
	}
}

// FinishBatch takes the results of a batch, after Losses.NoteConflicts. It returns an error if the deferred ops must be sent again
// after a pause.
func (cs *Changes) FinishBatch(b *Batch, results []namespace.OpResult) (err error) {
	reintegrates := min(len(b.Steps), 1)
	cs.finishFollowed(b, results[reintegrates:])
	cs.refusal = nil
	for i, op := range b.Ops {
		r := &results[i]
		switch op := op.(type) {
		case *namespace.Reintegrate:
			if r.Code == fabric.OK {
				cs.dequeue(b)
			} else if r.Code != fabric.Unavailable { // which means that another part of its group has failed
				err = r.Code
			}
		case *namespace.MarkDirty, *namespace.MarkClean, *namespace.KeepMarks:
			cs.markers.ApplyResult(&b.ss.Markers, op, r.Code)
		case *namespace.ReserveInodes:
			cs.quotas.applyReply(b.ss, op, r.Credit)
		case *namespace.Allot:
			b.ss.numbers.wanted = false
			if r.Code == fabric.OK {
				b.ss.numbers.next = r.Number
				b.ss.numbers.left = namespace.Allotment
			}
		}
	}
	return err
}

// finishFollowed hands the publishes and promises of a batch their outcomes. results begin with those of the publishes.
func (cs *Changes) finishFollowed(b *Batch, results []namespace.OpResult) {
	for i, p := range b.Publishes {
		p.Result = results[i]
		cs.names.ApplyPublish(b.ss.Session, p.Op, p.Result)
		close(p.Done)
	}
	if len(b.Promises) == 0 {
		return
	}
	group := results[len(b.Publishes)]
	cs.files.FinishPromises(b.ss, b.Promises, group.Code == fabric.OK)
	if failed := group.Number; failed > 0 && failed <= uint64(len(b.Promises)) {
		cs.losses.LoseFile(b.Promises[failed-1].Ino)
	}
}

func (cs *Changes) dequeue(b *Batch) {
	for _, p := range cs.ops.Ops(&b.Batch) {
		if p.Tree != 0 {
			cs.quotas[p.Tree].unsent--
		}
	}
	cs.ops.Pop(&b.Batch)
}
