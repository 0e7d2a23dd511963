package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
)

// NoteRemoval counts an op if it removes a file. It returns nil unless the node should take W ahead.
func (c *Cache) NoteRemoval(op namespace.Op, who *fabric.Cred) *guess.Removal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guesses.NoteRemoval(op, who)
}

// WantsAhead returns the rights to ask for on a removal's directory, its target and the target's neighbours.
func (c *Cache) WantsAhead(r *guess.Removal) []rights.Want {
	c.mu.Lock()
	defer c.mu.Unlock()
	wants := c.guesses.WantsAhead(r)
	if wants != nil {
		c.changes.RefillNumbers()
	}
	return wants
}

// EndRemoval records what WantsAhead has brought.
func (c *Cache) EndRemoval(r *guess.Removal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guesses.EndRemoval(r)
	for _, ino := range r.Taken {
		c.noteUseLocked(ino)
		c.ops.Wake() // so that W is released when it is idle
	}
}
