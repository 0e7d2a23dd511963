package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// StopDeferring sends all further changes to the hub, so that the queues stay empty once they have drained.
func (c *Cache) StopDeferring() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.Stop()
}

// IsNewRequest records an op, and reports whether it is certainly no retransmission. Only such an op may be deferred.
func (c *Cache) IsNewRequest(op namespace.Op) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changes.NoteRequest(op)
}

// AwaitRoom waits until the queue, the reservations and the commands in flight allow an op to be deferred. It returns the session
// for Defer, or nil if the op must go to the hub.
func (c *Cache) AwaitRoom(ctx context.Context, req *pending.Request) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.changes.IsWorthWaiting(req) {
		return nil, nil
	}
	c.changes.ExpectEntries(req.Op)
	if err := c.awaitOpsLocked(ctx, c.changes.MustLeaveBefore(req)); err != nil {
		return nil, err
	}
	ss := c.sess
	err := c.mu.Await(ctx, c.env, c.changes.MakeRoom(req))
	if err != nil || c.changes.IsFull() {
		return nil, err
	}
	c.awaitInflightLocked(ctx, req.Op)
	return ss, nil
}

// awaitInflightLocked waits for the commands in flight that conflict with op, which usually takes a round trip. Without
// this, concurrent callers in one directory would keep forcing each other to the hub.
func (c *Cache) awaitInflightLocked(ctx context.Context, op namespace.Op) {
	if !c.changes.ConflictsWithCommands(op) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inflightWait)
	defer cancel()
	begun := c.inflight.begun
	isOver := func() bool { return !c.changes.ConflictsWithCommands(op) || c.inflight.ended >= begun }
	_ = c.mu.Await(ctx, c.env, isOver) // the caller checks again
}

// Defer applies an op to the cache and queues it, in one step. ok is false if the op must go to the hub instead.
func (c *Cache) Defer(ss *Session, req *pending.Request) (d Deferred, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d.Conflicts = c.losses.Conflicts()
	d.Deferred, ok = c.changes.Enqueue(ss.state, req)
	if d.Op == nil {
		return d, ok
	}
	if _, ok := req.Op.(*namespace.Make); ok {
		ss.stepLocked(rights.Made{Ino: d.Result.Attr.Ino})
	}
	c.changes.Apply(&d.Deferred)
	for _, ino := range d.Op.Inodes() {
		c.noteUseLocked(ino)
	}
	c.guesses.NoteDeferred(req.Op, &d.Result)
	return d, true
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
	return c.losses.Conflicts()
}

// inflightWait bounds awaitInflightLocked, because a command may itself be waiting for another site.
const inflightWait = time.Second

// Deferred is an op that has been answered without the hub. If it has changed something, the caller must journal Op and call
// Journaled, before anybody defers another op.
type Deferred struct {
	pending.Deferred
	Conflicts int // Cache.Conflicts at that moment
}
