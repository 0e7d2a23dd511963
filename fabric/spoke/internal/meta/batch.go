package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Work is raised when BeginBatch may have something new.
func (c *Cache) Work() env.Signal { return c.ops.Work() }

// BeginBatch returns what a session is to send now. If that has ops, FinishBatch must follow before the next call.
func (c *Cache) BeginBatch(ss *Session) *Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubts > 0 {
		return &Batch{}
	}
	b := &Batch{Release: ss.releaseIdleLocked()}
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

// NoteConflicts must come first once a batch has its results. It records the changes of this node that the hub has parked,
// skipped or undone, and returns their number.
func (c *Cache) NoteConflicts(ss *Session, b *Batch, results []namespace.OpResult) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count = c.losses.NoteConflicts(&b.Batch, results)
	if count > 0 {
		c.env.Go(ss.handler.InvalidateAll)
	}
	return count
}

// FinishBatch takes the outcome of a batch. results is nil if err is not. It returns an error if the batch must be sent again
// after a pause.
func (c *Cache) FinishBatch(ss *Session, b *Batch, results []namespace.OpResult, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.mu.Broadcast()
	if err != nil {
		c.changes.FailBatch(&b.Batch, err)
		return err
	}
	return c.changes.FinishBatch(&b.Batch, results)
}

// Batch is the next command of deferred ops, with the idle rights to give back.
type Batch struct {
	pending.Batch
	Release []rights.Grant
	// Rest is when to look again if there is nothing to send. With 0, only Work tells.
	Rest time.Duration
}

// hurryEvery is how often a bundle of uploads leaves while somebody waits for the deferred ops that follow them.
const hurryEvery = 20 * time.Millisecond
