package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// LoseFile stops the jobs and the changes that rely on a file, because its writes will not be published in their place.
func (c *Cache) LoseFile(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.LoseFile(ino)
}

// BeginDoubt must come between a lost session and the next one. Until EndDoubt, no batch is sent and AwaitCertain waits.
func (c *Cache) BeginDoubt() pending.Questions {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts++
	return c.losses.LoseSession()
}

// LoseUndoLog records that the hub has undone what a writer has changed after it wrote a file.
func (c *Cache) LoseUndoLog(who order.Writer, file pending.PromisedFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.LoseUndoLog(who, file)
}

// LoseChange records that a restored hub may lack a job's change.
func (c *Cache) LoseChange(j *jobs.Job, w jobs.Witness) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.LoseChange(j, w)
}

// EndDoubt ends what BeginDoubt has begun.
func (c *Cache) EndDoubt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts--
	c.ops.Wake()
	c.mu.Broadcast()
}

// AwaitCertain returns once the node knows which jobs a lost session has stopped.
func (c *Cache) AwaitCertain(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.doubts == 0 })
}

// DirOf returns the directory in which an inode was last found, or 0.
func (c *Cache) DirOf(ino fabric.Ino) fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.LastDir(ino)
}
