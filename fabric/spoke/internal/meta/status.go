package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Status is a summary of the cache.
type Status struct {
	Lease       rights.State
	LeaseLeft   time.Duration // negative after the lapse
	RoundTrip   time.Duration
	ClockOffset time.Duration // this node's clock minus the hub's
	Epoch       uint64
	Term        fabric.Term
	Rights      int

	Dirty      int           // files and directories not yet published
	Ops        int           // deferred ops that the hub does not have yet
	SingleCopy int           // inodes with synced data that only this node's journal may have
	Parked     int           // files and deferred ops so far
	Lag        time.Duration // the age of the oldest change that the hub does not have
}

// Status returns the present state.
func (c *Cache) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.env.Now()
	held := c.sess.names.Rights
	st := Status{
		Lease: held.State(now), LeaseLeft: held.Until().Sub(now), RoundTrip: c.roundTrip, Epoch: held.Epoch(), Term: held.Term(),
		Rights: held.Len(), Dirty: len(c.unpublished), Ops: c.ops.Len(), Parked: c.parked + c.conflicts,
		ClockOffset: -time.Duration(c.clock.skew),
	}
	for ino := range c.ops.Inodes() {
		if c.unpublished[ino] == nil {
			st.Dirty++
		}
	}
	for ino := range c.markers.Inodes() {
		if c.unpublished[ino] != nil || c.ops.LastOf(ino) != 0 {
			st.SingleCopy++
		}
	}
	if st.Ops > 0 {
		st.Lag = now.Sub(c.ops.Oldest().Since)
	}
	for _, n := range c.unpublished {
		st.Lag = max(st.Lag, n.File.DirtyFor(now))
	}
	return st
}

// Verifier returns a number that changes whenever unsynced writes may have been lost.
func (c *Cache) Verifier() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verifier
}

// Payload returns how many bytes of inline content, link targets and xattrs the cached inodes keep in memory.
func (c *Cache) Payload() (total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.Payload()
}
