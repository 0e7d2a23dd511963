package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Status is a summary of the cache.
type Status struct {
	pending.Status
	Lease       rights.State
	LeaseLeft   time.Duration // negative after the lapse
	RoundTrip   time.Duration
	ClockOffset time.Duration // this node's clock minus the hub's
	Epoch       uint64
	Term        fabric.Term
	Rights      int
}

// Status returns the present state.
func (c *Cache) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.env.Now()
	held := c.sess.rights
	return Status{
		Lease: held.State(now), LeaseLeft: held.Until().Sub(now), RoundTrip: c.roundTrip, Epoch: held.Epoch(), Term: held.Term(),
		Rights: held.Len(), ClockOffset: -time.Duration(c.pending.Clock.Skew), Status: c.pending.Status(),
	}
}

// Verifier returns a number that changes whenever unsynced writes may have been lost.
func (c *Cache) Verifier() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.losses.Verifier()
}

// Payload returns how many bytes of inline content, link targets and xattrs the cached inodes keep in memory.
func (c *Cache) Payload() (total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Payload()
}
