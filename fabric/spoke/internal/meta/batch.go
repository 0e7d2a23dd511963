package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Batch is the next command of deferred ops, with the idle rights to give back. If it has Ops, the caller sends them. It then calls
// Answer or Fail. The next batch must not begin until this one has failed, or its Reply is finished.
type Batch struct {
	pending.Batch
	Release []rights.Grant // W on idle directories, which the caller gives back apart from the command
	// If there is nothing to send, the next batch may have something once Work is raised, or after Rest unless that is 0.
	Work env.Signal
	Rest time.Duration

	ss *Session
}

// hurryEvery is how often a bundle of uploads leaves while somebody waits for the deferred ops that follow them.
const hurryEvery = 20 * time.Millisecond

// BeginBatch returns what the session is to send now.
func (ss *Session) BeginBatch() *Batch {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	b := &Batch{Work: c.ops.Work(), ss: ss}
	if c.doubts > 0 {
		return b
	}
	b.Release = ss.releaseIdleLocked()
	if !c.changes.IsEmpty() || c.guesses.KeepsDirs() {
		b.Rest = idleCheckEvery
	}
	b.Batch = c.changes.BeginBatch(ss.state)
	c.inflight.begun += uint64(len(b.Publishes))
	switch {
	case b.Linger > 0:
		b.Rest = min(b.Rest, b.Linger)
	case b.HeldUp:
		b.Rest = hurryEvery
	}
	return b
}

// Reply is a batch that the hub has answered. Its ops stay in their queues until Finish.
type Reply struct {
	Conflicts int // how many changes of this node the hub has parked, skipped or undone

	batch   *Batch
	results []namespace.OpResult
}

// Answer records the rights that came with the results, and the conflicts.
func (b *Batch) Answer(grants []rights.Grant, results []namespace.OpResult) Reply {
	c := b.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	b.ss.acceptLocked(grants...)
	conflicts := c.losses.NoteConflicts(&b.Batch, results)
	if conflicts > 0 {
		c.env.Go(b.ss.handler.InvalidateAll)
	}
	return Reply{Conflicts: conflicts, batch: b, results: results}
}

// Finish applies the results. It returns an error if the deferred ops must be sent again after a pause. It first calls record,
// without the lock, so that the journal says which ops leave their queues before they do.
func (r Reply) Finish(record func(oplog.Departure)) error {
	c := r.batch.ss.c
	opsLeave := len(r.batch.Steps) > 0 && r.results[0].Code == fabric.OK // the Reintegrate is the first op of its command
	leaving := &oplog.Batch{}                                            // the answer may still have skipped queued ops
	if opsLeave {
		leaving = &r.batch.Batch.Batch
	}
	c.mu.Lock()
	departure := c.ops.Departure(leaving)
	c.mu.Unlock()
	record(departure)

	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.mu.Broadcast()
	return c.changes.FinishBatch(&r.batch.Batch, r.results)
}

// Fail records that the batch has no results.
func (b *Batch) Fail(err error) {
	c := b.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.FailBatch(&b.Batch, err)
	c.mu.Broadcast()
}

// SkipNotes returns the notes that tell a replay which queued ops are skipped.
func (c *Cache) SkipNotes() []oplog.Note {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ops.Departure(&oplog.Batch{}).Notes
}
