package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Doubt lasts from a lost session until the node knows which jobs have lost something with it. Meanwhile no batch is sent, and
// CheckJob waits.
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

// CheckJob refuses a change of a job that has lost an earlier one. Call it after the change's last wait for a session. job may be nil.
func (c *Cache) CheckJob(ctx context.Context, job *jobs.Job) error {
	if job == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checkJobLocked(ctx, job)
}

func (c *Cache) checkJobLocked(ctx context.Context, job *jobs.Job) error {
	isCertain := func() bool { return job == nil || c.doubts == 0 }
	if err := c.mu.Await(ctx, c.env, isCertain); err != nil {
		return err
	}
	return job.Err()
}
