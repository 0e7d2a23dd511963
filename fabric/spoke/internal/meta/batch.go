package meta

import (
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/feature"
)

// Batch is the next command of deferred ops, with the changes of markers and reservations that are due.
type Batch struct {
	oplog.Batch
	Ops    []namespace.Op // empty if there is nothing to send
	Skips  bool           // some of its deferred ops are skipped
	queued bool           // the ops have Queues

	Release []rights.Grant // idle rights to give back
	// HeldUp means that somebody waits for deferred ops that wait for uploads.
	HeldUp bool
	// Rest is when to look again if there is nothing to send. With 0, only Work tells.
	Rest time.Duration
}

// hurryEvery is how often a bundle of uploads leaves while somebody waits for the deferred ops that follow them.
const hurryEvery = 20 * time.Millisecond

// Work is raised when BeginBatch may have something new.
func (c *Cache) Work() env.Signal { return c.ops.Work() }

// BeginBatch returns what a session is to send now. If that has ops, FinishBatch must follow before the next call.
func (c *Cache) BeginBatch(ss *Session) *Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubts > 0 {
		return &Batch{}
	}
	b := &Batch{Release: c.releaseIdleLocked(ss)}
	c.chooseStepsLocked(ss, b)
	c.beginPromisesLocked(ss, b.Promises)
	c.ops.Fill(&b.Batch, ss.number, followedFiles{c})
	for _, p := range b.Publishes {
		c.countPublishLocked(p.Op.Ino)
	}
	b.Skips = slices.ContainsFunc(c.ops.Ops(&b.Batch), func(p *oplog.Op) bool { return p.Skip })
	b.queued = c.env.ClusterHas(feature.WriterQueues) || c.ops.HasQueues()
	ordered := c.env.Ordered() || len(b.Promises) > 0 || b.queued
	ops, group := c.ops.Command(&b.Batch, ss.Tag(), ordered)
	// The hub watches over the ops of a node from its first Ordered on, and the first op needs a range.
	if ordered && (len(ops) > 0 || ss.inoRange.wanted) {
		ops = append(ops, group)
		if b.queued {
			ops = append(ops, c.ops.Queues(&b.Batch))
		}
	}
	b.Ops = slices.Concat(ops, c.markers.Requests(&ss.markers), c.inodeQuota.requests(&c.cfg, c.env.Now()))
	if ss.inoRange.wanted {
		b.Ops = append(b.Ops, &namespace.Allot{})
	}
	return b
}

func (c *Cache) chooseStepsLocked(ss *Session, b *Batch) {
	if c.ops.Len()+c.markers.Len()+len(c.delegated)+len(c.inodeQuota) > 0 {
		b.Rest = idleCheckEvery
	}
	if ss != c.sess {
		return
	}
	if left := c.ops.Lingering(c.env.Now(), c.cfg.Linger/20); left > 0 {
		b.Rest = min(b.Rest, left)
		return
	}
	b.Batch = c.ops.Longest(ss.number, followedFiles{c})
	if b.HeldUp = c.ops.HeldUp(&b.Batch); b.HeldUp {
		b.Rest = hurryEvery
	}
}

// followedFiles implements oplog.Files for a caller that holds the lock.
type followedFiles struct{ c *Cache }

func (f followedFiles) Awaited(v order.Version) bool {
	return f.c.env.Ordered() && f.c.followedFileLocked(v.Ino).Lacks(v)
}

func (f followedFiles) Promising(ino fabric.Ino) bool { return f.c.inflight.promises[ino] > 0 }

func (f followedFiles) Promise(rule *order.Rule, v order.Version) (namespace.Promise, bool) {
	if !f.c.mayPromiseLocked(v.Ino) {
		return namespace.Promise{}, false
	}
	return f.c.promiseLocked(rule, v), true
}

// NoteConflicts must come first once a batch has its results. It records the changes of this node that the hub has parked,
// skipped or undone, and returns their number.
func (c *Cache) NoteConflicts(ss *Session, b *Batch, results []namespace.OpResult) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	undone := 0
	for i, op := range b.Ops {
		switch r := &results[i]; op.(type) {
		case *namespace.Reintegrate:
			count += int(r.Number)
		case *namespace.Queues:
			c.skipConflictLocked(b, r)
		case *namespace.MarkClean, *namespace.KeepMarks:
			undone += int(r.Credit)
		}
	}
	if undone > 0 {
		c.noteUndoLocked()
	}
	count += undone
	if count == 0 {
		return 0
	}
	c.conflicts += count
	c.verifier++
	if !b.queued { // the hub does not say which ops have conflicted
		c.skipLocked(oplog.Loss{Direct: func(*oplog.Op) bool { return true }})
	}
	for p := range c.ops.From(0) {
		if p.Skip {
			c.failNextSyncLocked(p.Inodes())
		}
	}
	c.table.ForgetAll()
	c.env.Go(func() { c.handler.InvalidateAll(ss) })
	return count
}

func (c *Cache) failNextSyncLocked(inos []fabric.Ino) {
	for _, ino := range inos {
		if n := c.table.Known(ino); n != nil {
			n.Parks++
			n.Conflict = n.State().Type == fabric.TypeDir
		}
	}
}

// FinishBatch takes the outcome of a batch. results is nil if err is not. It returns an error if the batch must be sent again
// after a pause.
func (c *Cache) FinishBatch(ss *Session, b *Batch, results []namespace.OpResult, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.mu.Broadcast()
	c.finishFollowedLocked(ss, b, results, err)
	if err != nil {
		if ss.Ctx.Err() == nil && !env.SessionLost(err) {
			c.opsErr = fmt.Errorf("spoke: reintegrate: %w", err)
			c.ops.UnstageAll(c.opsErr)
		}
		return err
	}
	c.opsErr = nil
	for i, op := range b.Ops {
		switch r := &results[i]; op := op.(type) {
		case *namespace.Reintegrate:
			if r.Code == fabric.OK {
				c.dequeueLocked(b)
			} else if r.Code != fabric.Unavailable { // which means that another part of its group has failed
				err = r.Code
			}
		case *namespace.MarkDirty, *namespace.MarkClean, *namespace.KeepMarks:
			c.markers.ApplyResult(&ss.markers, op, r.Code)
		case *namespace.ReserveInodes:
			c.inodeQuota.applyReply(ss, op, r.Credit)
		case *namespace.Allot:
			ss.inoRange.wanted = false
			if r.Code == fabric.OK {
				ss.inoRange.next = r.Number
				ss.inoRange.left = namespace.Allotment
			}
		}
	}
	return err
}

// finishFollowedLocked hands the publishes and promises of a batch their outcomes.
func (c *Cache) finishFollowedLocked(ss *Session, b *Batch, results []namespace.OpResult, err error) {
	first := min(len(b.Steps), 1)
	for i, p := range b.Publishes {
		if p.Err = err; err == nil {
			p.Result = results[first+i]
			c.table.ApplyPublish(ss.names, p.Op, p.Result)
		}
		close(p.Done)
	}
	if len(b.Promises) == 0 {
		return
	}
	group := namespace.OpResult{Code: fabric.Unknown}
	if err == nil {
		group = results[first+len(b.Publishes)]
	}
	c.finishPromisesLocked(ss, b.Promises, group.Code == fabric.OK)
	if failed := group.Number; failed > 0 && failed <= uint64(len(b.Promises)) {
		c.loseFileLocked(b.Promises[failed-1].Ino)
	}
}

func (c *Cache) dequeueLocked(b *Batch) {
	for _, p := range c.ops.Ops(&b.Batch) {
		if p.Tree != 0 {
			c.inodeQuota[p.Tree].unsent--
		}
	}
	c.ops.Pop(&b.Batch)
}
