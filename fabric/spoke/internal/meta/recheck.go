package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

func (c *Cache) inTermLocked(ss *Session, term fabric.Term) bool {
	return ss == c.sess && !ss.Lost() && ss.state.Rights.Term() == term
}

// Unchecked returns the inodes that were cached before the present term, in the order in which to check them.
func (c *Cache) Unchecked() []fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.Unchecked()
}

// Uses returns a number that changes whenever the cache is used.
func (c *Cache) Uses() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.Uses()
}

// BeginRecheck returns the rights to ask for on some Unchecked inodes. ok is false if the term has ended.
func (c *Cache) BeginRecheck(ss *Session, term fabric.Term, inos []fabric.Ino) (wants []rights.Want, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.WantsForCheck(inos), c.inTermLocked(ss, term)
}

// Rechecked takes the hub's reply to the wants of BeginRecheck.
func (c *Cache) Rechecked(ss *Session, term fabric.Term, wants []rights.Want, states []namespace.Inode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(wants) && c.inTermLocked(ss, term); i++ {
		c.table.FinishCheck(wants[i].Ino, states[i].Iver)
	}
}

// EndRecheck forgets what is still unchecked, unless another term has begun.
func (c *Cache) EndRecheck(ss *Session, term fabric.Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inTermLocked(ss, term) {
		c.table.ForgetUnchecked()
	}
}
