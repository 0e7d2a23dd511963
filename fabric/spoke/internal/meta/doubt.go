package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Doubt lasts from a lost session until the node knows which jobs have lost something with it. Meanwhile no batch is sent, and
// AwaitCertain waits.
type Doubt struct {
	pending.Questions
	c *Cache
}

// Forget drops what was cached under a session that is lost. It must come before the next session starts.
func (ss *Session) Forget() *Doubt {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	d := &Doubt{c.losses.LoseSession(), c}
	c.names.ForgetAll()
	c.doubts++
	c.staleSessions++
	return d
}

// Invalidated records that kernels have dropped what they cached under the lost session.
func (d *Doubt) Invalidated() {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	d.c.staleSessions--
	d.c.mu.Broadcast()
}

// NoteRestore records that the hub has begun a new history. It must come before the next session starts.
func (d *Doubt) NoteRestore(restored namespace.Info) {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	d.c.losses.NoteRestore(restored)
}

// LoseUndoLog records that the hub no longer has the marker of a writer's Promised file.
func (d *Doubt) LoseUndoLog(who order.Writer) {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	d.c.losses.LoseUndoLog(who, d.Promised[who])
}

// LoseWitness records that a restored hub may lack the change behind one of the Witnesses.
func (d *Doubt) LoseWitness(w jobs.Witness) {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	for _, j := range d.Witnesses[w] {
		d.c.losses.LoseChange(j, w)
	}
}

// End lets changes go on.
func (d *Doubt) End() {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	d.c.doubts--
	d.c.ops.Wake()
	d.c.mu.Broadcast()
}

// AwaitCertain returns once the node knows which jobs a lost session has stopped.
func (c *Cache) AwaitCertain(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.doubts == 0 })
}
