package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/internal/base/retry"
)

// A node that had to wait for W keeps it for a minimum time as long as it is writing, so that sites that write one file
// or directory all make progress. The recall is merely handled late, as if the link were slow, so no guarantee depends on it.

// minHold is the time for which this node keeps W on an inode against a recall.
type minHold struct {
	waiting int            // writers that have requested W
	asked   fabric.Instant // when the first of them did
	until   fabric.Instant // the end of the hold
	idle    time.Duration  // a pause that ends it early
}

// WaitForWrite counts a writer that asks the hub for W. Call done when it has the answer.
func (c *Cache) WaitForWrite(ino fabric.Ino) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.notesOf(c.table.Ensure(ino).Ino).minHold
	if h.waiting++; h.waiting == 1 {
		h.asked = c.env.Now()
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		h.waiting--
		c.mu.Broadcast()
	}
}

// beginMinHoldLocked starts the hold if a grant brings W to waiting writers.
func (c *Cache) beginMinHoldLocked(g rights.Grant) {
	n := c.table.Known(g.Ino)
	if n == nil || c.notesOf(n.Ino).minHold.waiting == 0 {
		return
	}
	c.mu.Broadcast() // a recall may be waiting for this grant
	if g.Right&rights.W != 0 {
		c.notesOf(n.Ino).minHold.begin(c.notesOf(n.Ino).minHold.asked, c.env.Now(), c.cfg.Quantum)
	}
}

// begin starts the hold of writers that have waited since asked.
func (h *minHold) begin(asked, now fabric.Instant, most time.Duration) {
	length, idle := rights.MinHold(now.Sub(asked), most)
	h.until, h.idle = now.Add(length), idle
}

// Delays reports whether a recall must wait for the end of the minimum hold time. It returns the recall as it is to be handled.
func (c *Cache) Delays(ss *Session, r rights.Recall) (rights.Recall, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(r.Ino)
	if n == nil {
		return r, false
	}
	overtook := c.recallOvertookGrantLocked(ss, r)
	if n.State().Type == fabric.TypeDir && r.Kind == rights.RecallPublish {
		r.Kind = rights.Shared // as in Recall, so it must wait for the hold
	}
	_, holds := c.inMinHoldLocked(ss, r.Ino)
	return r, c.cfg.Quantum >= 0 && (overtook || holds && r.Kind != rights.RecallPublish)
}

// AwaitMinHold waits until the hold ends. A publish recall leaves W in place, so it waits only for the first write.
func (c *Cache) AwaitMinHold(ss *Session, r rights.Recall) {
	ctx, cancel := context.WithTimeout(ss.Ctx, c.cfg.Quantum)
	defer cancel()
	c.mu.Lock()
	err := c.mu.Await(ctx, c.env, func() bool { return !c.recallOvertookGrantLocked(ss, r) })
	now, ok := c.inMinHoldLocked(ss, r.Ino)
	c.mu.Unlock()
	// One grant can wake recalls of two kinds, and Go fires the timers of one instant in random order.
	// A few nanoseconds between them let a simulation repeat its history.
	stagger := time.Duration(r.Kind)
	for err == nil && ok && retry.Sleep(ctx, now.idle+stagger) && r.Kind != rights.RecallPublish {
		before := now
		c.mu.Lock()
		now, ok = c.inMinHoldLocked(ss, r.Ino)
		c.mu.Unlock()
		if now == before && !now.Flushing { // a writer that waits in fsync is not idle
			return
		}
	}
}

// recallOvertookGrantLocked reports whether a recall has arrived before the grant that a writer waits for. That is normal
// when another node waits too, and handling the recall now would discard the grant unused.
func (c *Cache) recallOvertookGrantLocked(ss *Session, r rights.Recall) bool {
	n := c.table.Known(r.Ino)
	return n != nil && c.notesOf(n.Ino).minHold.waiting > 0 && ss.state.Rights.Overtakes(r)
}

// writeActivity changes whenever an inode is written or published.
type writeActivity struct {
	dirty.Activity
	idle time.Duration // when to check again
}

// inMinHoldLocked reports whether the hold still lasts. A lot of dirty data ends it early, because the next writer must wait
// for the flush.
func (c *Cache) inMinHoldLocked(ss *Session, ino fabric.Ino) (a writeActivity, ok bool) {
	n := c.table.Known(ino)
	if n == nil {
		return a, false
	}
	now := c.env.Now()
	// W on a directory is of no use before its next cookie is here.
	preparing := c.notesOf(n.Ino).creates.acquiring && c.notesOf(n.Ino).minHold.idle > 0
	if now >= c.notesOf(n.Ino).minHold.until && !preparing || !ss.state.Rights.Valid(now, ino, rights.W) || ss.state.Rights.Recalled(ino) {
		return a, false
	}
	if n.File == nil {
		return writeActivity{dirty.Activity{Iver: n.State().Iver, Flushing: preparing}, c.notesOf(n.Ino).minHold.idle}, true
	}
	activity, small := n.File.Activity()
	return writeActivity{activity, c.notesOf(n.Ino).minHold.idle}, small
}
