package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// No loss is silent: whatever is parked, skipped or dropped stops the jobs that may rely on it, and takes their queued ops with
// it. See "Returning nodes" and "Stopped jobs" in docs/design/write-order.md.

// lossSpread implements oplog.Jobs for one loss, for a caller that holds the lock.
type lossSpread struct {
	c      *Cache
	dirs   []fabric.Ino    // in which something is lost
	queues map[uint64]bool // with a skipped op
}

func (c *Cache) newLossLocked() *lossSpread { return &lossSpread{c: c, queues: map[uint64]bool{}} }

// around returns a directory and its parent, where a job with a directory for each rank keeps its marker.
func (c *Cache) around(dir fabric.Ino) []fabric.Ino {
	return slices.DeleteFunc([]fabric.Ino{dir, c.table.LastDir(dir)}, func(ino fabric.Ino) bool { return ino == 0 })
}

// add records that a user has lost something in a directory.
func (s *lossSpread) add(uid uint32, dir fabric.Ino) {
	dirs := s.c.around(dir)
	s.c.jobs.Lose(uid, dirs)
	for _, dir := range dirs {
		if !slices.Contains(s.dirs, dir) {
			s.dirs = append(s.dirs, dir)
		}
	}
}

func (s *lossSpread) Affected(p *oplog.Op) bool {
	return p.Job.Err() != nil || s.c.jobs.WorksIn(p.Job, s.dirs)
}

func (s *lossSpread) Skipped(p *oplog.Op) {
	s.c.jobs.Stop(p.Job)
	touched := namespace.FootprintOf(p.Op)
	for _, e := range touched.Entries {
		s.add(touched.Who.UID, e.Dir)
	}
	if !s.queues[p.Rule.Queue] {
		s.queues[p.Rule.Queue] = true
		s.c.closed.LoseOps(p.Rule.Queue, p.Seq())
	}
}

func (c *Cache) skipLocked(loss oplog.Loss) { c.ops.Skip(loss, c.newLossLocked()) }

func (c *Cache) inheritOpsLocked() { c.skipLocked(c.ops.Inherit(c.sess.Tag(), c.sess.History)) }

// LoseFile stops the jobs and the changes that rely on a file, because its writes will not be published in their place.
func (c *Cache) LoseFile(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loseFileLocked(ino)
}

func (c *Cache) loseFileLocked(ino fabric.Ino) {
	closers := c.closed.LoseFile(ino)
	spread := c.newLossLocked()
	dir := c.table.LastDir(ino)
	loss, news := c.followedFileLocked(ino).Lose()
	if news { // a flush that is refused again and again must not stop the jobs that come to clean up
		for _, j := range loss.Jobs {
			c.jobs.Stop(j)
			spread.add(j.Writer.UID, dir)
		}
		for _, who := range closers {
			spread.add(who.UID, dir)
		}
		if len(loss.Jobs)+len(closers) == 0 {
			spread.add(loss.Owner, dir)
		}
	}
	if news && c.markers.IsPromised(ino) { // the hub will undo all that has followed the promise
		for _, who := range closers {
			c.jobs.LoseSince(who, loss.Since)
		}
	}
	madeAfterWrite := func(p *oplog.Op) bool { return news && p.Since >= loss.Since && slices.Contains(loss.Jobs, p.Job) }
	c.ops.Skip(oplog.Loss{File: ino, Direct: madeAfterWrite}, spread)
}

// skipConflictLocked handles a batch that the hub has refused because of one of its ops. r is the result of its Queues.
func (c *Cache) skipConflictLocked(b *Batch, r *namespace.OpResult) {
	if r.Number == 0 || r.Number > uint64(len(b.Steps)) {
		return
	}
	if r.Attr.Ino == 0 {
		seq := b.Steps[r.Number-1]
		c.skipLocked(oplog.Loss{First: seq, Direct: func(p *oplog.Op) bool { return p.Seq() == seq }})
		return
	}
	// Another node has changed a file. It may be a shard of the checkpoint that its owner's late ops complete.
	c.ops.Know(r.Attr.Ino)
	dirs := c.around(c.table.LastDir(r.Attr.Ino))
	c.skipLocked(oplog.Loss{Direct: func(p *oplog.Op) bool {
		mayRely := p.Job == nil || p.Destroys() || len(dirs) == 0 || c.jobs.WorksIn(p.Job, dirs)
		return p.Late() && namespace.FootprintOf(p.Op).Who.UID == r.Attr.UID && mayRely
	}})
}

// noteUndoLocked records that the hub has undone a log because this node has cleared a marker. Usually the log's jobs were stopped
// when its file was lost. But a restore brings back logs of which the node no longer knows the writer or the start.
func (c *Cache) noteUndoLocked() {
	if c.restored {
		for _, who := range c.closed.Undoable() {
			c.jobs.LoseSince(who, 0)
		}
	}
	c.closed.LoseOps(0, 0)
	c.skipLocked(oplog.Loss{Direct: func(p *oplog.Op) bool { return p.Rule.UndoLog != 0 && (p.Job == nil || p.Job.Err() != nil) }})
}

// Doubt is what a node must ask the hub after a lost session, to learn whether a running job has lost something.
type Doubt struct {
	// Promised has the oldest promised file of each writer. If the hub no longer has its marker, the loss has been accepted.
	Promised map[order.Writer]PromisedFile
	// Witnesses count if the hub has gone back in time.
	Witnesses map[jobs.Witness][]*jobs.Job
	LastHeard fabric.Time
}

// PromisedFile is a file whose publish the hub waits for.
type PromisedFile struct {
	Ino   fabric.Ino
	Since fabric.Instant // when it was written
}

// BeginDoubt must come between a lost session and the next one. Until EndDoubt, no batch is sent and AwaitCertain waits.
func (c *Cache) BeginDoubt() Doubt {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts++
	c.restored = c.restored && (c.markers.Len() > 0 || c.markers.IsSweeping())
	now := c.env.Now()
	d := Doubt{Promised: map[order.Writer]PromisedFile{}, Witnesses: c.jobs.Witnesses()}
	d.LastHeard = c.clock.next() - fabric.Time(max(0, now.Sub(c.sess.names.Rights.Until())))
	for w := range d.Witnesses {
		if c.unpublished[w.Ino] != nil { // recovery publishes or parks it
			delete(d.Witnesses, w)
		}
	}
	for _, who := range c.jobs.Writers() {
		for _, v := range slices.Backward(c.closed.Pending(who, 0)) {
			if n := c.unpublished[v.Ino]; n != nil && c.markers.IsPromised(v.Ino) {
				d.Promised[who] = PromisedFile{v.Ino, now.Add(-n.File.DirtyFor(now))}
			}
		}
	}
	return d
}

// LoseUndoLog records that the hub has undone what a writer has changed after it wrote a file.
func (c *Cache) LoseUndoLog(who order.Writer, file PromisedFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs.LoseSince(who, file.Since)
	c.newLossLocked().add(who.UID, c.table.LastDir(file.Ino))
	c.skipLocked(oplog.Loss{Direct: func(p *oplog.Op) bool { return p.Rule.UndoLog == who.ID() }})
}

// LoseChange records that a restored hub may lack a job's change.
func (c *Cache) LoseChange(j *jobs.Job, w jobs.Witness) {
	c.mu.Lock()
	defer c.mu.Unlock()
	dir := w.Ino
	if !w.IsDir {
		dir = c.table.LastDir(w.Ino)
	}
	c.jobs.Stop(j)
	c.newLossLocked().add(j.Writer.UID, dir)
}

// EndDoubt ends what BeginDoubt has begun.
func (c *Cache) EndDoubt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts--
	c.ops.Wake()
	c.mu.Broadcast()
}

// AwaitCertain returns once the node knows which jobs a lost session has stopped.
func (c *Cache) AwaitCertain(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.doubts == 0 })
}

// DirOf returns the directory in which an inode was last found, or 0.
func (c *Cache) DirOf(ino fabric.Ino) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.LastDir(ino)
}
