package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Deferred is an op that the node has answered by itself. If it has changed something, Op is set. The caller must then journal Op
// and call Journaled, before anybody defers another op.
type Deferred struct {
	pending.Deferred

	c         *Cache
	conflicts int // so far, when it was deferred
}

// Defer checks the op, applies it to the cache and queues it, in one step. It returns nil if the op must go to the hub instead.
func (ch *Change) Defer() *Deferred {
	c := ch.c
	c.mu.Lock()
	defer c.mu.Unlock()
	needsHubOrder := ch.needsHubOrderLocked()
	if needsHubOrder {
		return nil
	}
	queued, ok := c.changes.Enqueue(ch.ss.state, &ch.request)
	if !ok {
		return nil
	}
	d := &Deferred{queued, c, c.losses.Conflicts()}
	if d.Op == nil {
		return d
	}
	if _, ok := ch.Op.(*namespace.Make); ok {
		ch.ss.stepLocked(rights.Made{Ino: d.Result.Attr.Ino})
	}
	for _, a := range []*fabric.Attr{&d.Result.Attr, &d.Result.Lost} {
		if a.Ino == d.Op.Subject() && c.files.Has(a.Ino) {
			d.Op.Version = a.Iver
		}
	}
	c.changes.Apply(&d.Deferred)
	if create, ok := ch.Op.(*namespace.Make); ok {
		c.inheritCompanyLocked(ch.Writer.UID, create.Dir, d.Result.Attr.Ino)
	}
	for _, ino := range d.Op.Inodes() {
		c.noteUseLocked(ino)
	}
	c.guesses.NoteDeferred(ch.Op, &d.Result)
	return d
}

// Journaled records where the journal has the op, in so many bytes. r is nil if the journal has refused it.
func (d *Deferred) Journaled(r *oplog.Record, bytes int) {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	d.c.ops.Journaled(r, bytes)
	d.c.mu.Broadcast()
}

// MayHaveConflicted reports whether the hub has parked or skipped any op since this one was deferred.
func (d *Deferred) MayHaveConflicted() bool {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	return d.c.losses.Conflicts() != d.conflicts
}

// StopDeferring sends all further changes to the hub, so that the queues stay empty once they have drained.
func (c *Cache) StopDeferring() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.Stop()
}
