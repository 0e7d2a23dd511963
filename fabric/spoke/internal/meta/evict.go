package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// evictInodesLocked makes room in the table.
func (c *Cache) evictInodesLocked() { c.evictLocked(c.table.Victims(c.changes.NeedsW)) }

// evictLocked drops inodes that nothing depends on, and releases their rights.
func (c *Cache) evictLocked(inos []fabric.Ino) {
	ss := c.sess
	var back []rights.Grant
	for _, ino := range inos {
		right, seq := ss.state.Rights.Right(ino)
		c.table.Remove(ino)
		c.guesses.Forget(ino)
		if right != 0 {
			c.stepLocked(ss, rights.Given{Ino: ino})
			back = append(back, rights.Grant{Ino: ino, Right: right, Seq: seq, Epoch: ss.state.Rights.Epoch(), Term: ss.state.Rights.Term()})
		}
	}
	if len(back) > 0 {
		c.env.Go(func() { c.handler.Release(ss, back) })
	}
}

// Released records that kernels have dropped what the rights of Handler.Release covered.
func (c *Cache) Released(ss *Session, back []rights.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range back {
		c.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: g.Ino, Seq: g.Seq}})
	}
}
