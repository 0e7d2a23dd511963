package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/internal/base/retry"
)

// WaitForWrite counts a writer that asks the hub for W. Call done when it has the answer.
func (c *Cache) WaitForWrite(ino fabric.Ino) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.Ensure(ino)
	answered := c.guesses.WaitForWrite(ino)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		answered()
		c.mu.Broadcast()
	}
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
	for err == nil && ok && retry.Sleep(ctx, now.Idle+stagger) && r.Kind != rights.RecallPublish {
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
	return c.guesses.WritersWait(r.Ino) && ss.state.Rights.Overtakes(r)
}

// inMinHoldLocked reports whether the hold still lasts.
func (c *Cache) inMinHoldLocked(ss *Session, ino fabric.Ino) (a guess.Activity, ok bool) {
	held := ss.state.Rights
	if !held.Valid(c.env.Now(), ino, rights.W) || held.Recalled(ino) {
		return a, false
	}
	return c.guesses.Holds(ino)
}
