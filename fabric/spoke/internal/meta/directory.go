package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Push caches the new values of names that another node has changed.
func (c *Cache) Push(ss *Session, p *rights.Push) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepLocked(ss, rights.Pushed{Push: *p})
}

// Invalidate suspends the names that another node is about to change.
func (c *Cache) Invalidate(ss *Session, v *rights.Invalidation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepLocked(ss, rights.Invalidated{Invalidation: *v})
}

// handleInvalidationLocked acknowledges an Invalidation once observers have dropped its names.
func (c *Cache) handleInvalidationLocked(ss *Session, v rights.Invalidation) {
	ack := rights.Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change, Kept: c.table.NoteInvalidation(v.Ino)}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: v.Ino}}
	for _, name := range v.Names {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: v.Ino, Name: name})
	}
	c.env.Go(func() { c.handler.Invalidate(ss, keys, ack) })
}
