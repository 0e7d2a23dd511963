package locktable

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// Current has the table of the node's present session, and the holders that earlier sessions have lost. It is safe for
// concurrent use.
type Current struct {
	LostHolders
	table atomic.Pointer[Table]
}

// NewCurrent returns a Current without any lock.
func NewCurrent() *Current {
	c := &Current{}
	c.table.Store(New())
	return c
}

// Table returns the table of the present session. It takes no mutex.
func (c *Current) Table() *Table { return c.table.Load() }

// Lose replaces the table of a lost session, and returns the files that it had locked exclusively.
func (c *Current) Lose() (exclusive []fabric.Ino) {
	t := c.Table()
	c.Add(t) // first, so that an unlock finds either the old table or the lost holder
	c.table.Store(New())
	return t.Lose()
}

// CheckNotLostHolder refuses a change by a program that has lost an exclusive lock and not yet let go of it, because the
// change could undo what the next holder has done. Call it after any wait for a new session.
func (c *Current) CheckNotLostHolder(ctx context.Context) error {
	if c.Any() && c.Has(caller.Group(ctx)) { // finding the group may take a system call
		return fabric.Fenced
	}
	return nil
}
