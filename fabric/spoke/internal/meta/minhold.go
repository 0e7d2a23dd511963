package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/internal/retry"
)

// This file makes a recall wait for the minimum hold time of W, which package guess explains.

// WaitForWrite counts a writer that asks the hub for W. Call done when it has the answer.
func (c *Cache) WaitForWrite(ino fabric.Ino) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.Ensure(ino)
	answered := c.guesses.WaitForWrite(ino)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		answered()
		c.mu.Broadcast()
	}
}

// mustHoldLocked reports whether a recall must wait. A publish recall leaves W in place, so it waits only for the first write.
func (ss *Session) mustHoldLocked(r rights.Recall) bool {
	if ss.c.cfg.Quantum < 0 {
		return false
	}
	_, holds := ss.holdsLocked(r.Ino)
	return ss.overtookGrantLocked(r) || holds && r.Kind != rights.RecallPublish
}

// awaitHoldEnd waits until the hold has passed, or its writers have paused.
func (ss *Session) awaitHoldEnd(r rights.Recall) {
	c := ss.c
	ctx, cancel := context.WithTimeout(ss.Ctx, c.cfg.Quantum)
	defer cancel()
	c.mu.Lock()
	err := c.mu.Await(ctx, c.env, func() bool { return !ss.overtookGrantLocked(r) })
	activity, holds := ss.holdsLocked(r.Ino)
	c.mu.Unlock()
	// One grant can wake recalls of two kinds, and Go fires the timers of one instant in random order.
	// A few nanoseconds between them let a simulation repeat its history.
	stagger := time.Duration(r.Kind)
	for err == nil && holds {
		inTime := retry.Sleep(ctx, activity.Idle+stagger)
		if !inTime || r.Kind == rights.RecallPublish {
			return
		}
		before := activity
		c.mu.Lock()
		activity, holds = ss.holdsLocked(r.Ino)
		c.mu.Unlock()
		if activity == before && !activity.Flushing { // a writer that waits in fsync is not idle
			return
		}
	}
}

// overtookGrantLocked reports whether a recall has arrived before the grant that a writer waits for. That is normal
// when another node waits too, and handling the recall now would discard the grant unused.
func (ss *Session) overtookGrantLocked(r rights.Recall) bool {
	return ss.c.guesses.WritersWait(r.Ino) && ss.rights.Overtakes(r)
}

// holdsLocked reports whether the session has W, and its hold still lasts.
func (ss *Session) holdsLocked(ino fabric.Ino) (a guess.Activity, ok bool) {
	if !ss.rights.Valid(ss.c.env.Now(), ino, rights.W) || ss.rights.Recalled(ino) {
		return a, false
	}
	return ss.c.guesses.Holds(ino)
}
