package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// DueFiles returns the files that the background should flush now, and the number of all dirty files.
func (c *Cache) DueFiles() (due []*dirty.File, all int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Due()
}

// HurryAll ends the lingering of all deferred ops and dirty files.
func (c *Cache) HurryAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Expedite(c.ops.All())
	c.files.HurryAll()
}

// AppliedFlush returns a snapshot whose publish the hub has applied although no reply came, or nil, and the hub's attributes.
func (c *Cache) AppliedFlush(f *dirty.File) (*dirty.Snapshot, fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Applied(f)
}

// BeginFlush is dirty.File.BeginFlush with the file's present standing.
func (c *Cache) BeginFlush(ss *Session, f *dirty.File, p *dirty.Snapshot, endUpload context.CancelCauseFunc) dirty.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f.BeginFlush(p, c.files.Standing(ss.state, f), endUpload)
}

// GrowFlush is dirty.File.Grow, provided that the node has held W since the flush began.
func (c *Cache) GrowFlush(ss *Session, f *dirty.File, p *dirty.Snapshot, cut int64) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.files.MayGrow(ss.state, f, p) {
		return false
	}
	return f.Grow(p, cut)
}

// BeginPublish makes a publish go with or after the deferred ops of its file. If it is staged, a batch takes it and closes p.Done.
// Otherwise the caller sends it, unless p.Err is set. hurry ends the lingering of the file's ops. EndPublish must follow.
func (c *Cache) BeginPublish(ctx context.Context, ss *Session, p *oplog.Publish, hurry bool) (staged bool) {
	ino := p.Op.Ino
	p.Session = ss.state.Number
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Err = c.mu.Await(ctx, c.env, func() bool { return !c.files.IsPromising(ino) }); p.Err != nil {
		return false
	}
	if c.files.TravelsWithOps(ino) {
		c.ops.Stage(p)
		if hurry {
			c.ops.Expedite(c.opsOfLocked(ino))
		}
		return true
	}
	c.files.BeginPublish(p)
	c.inflight.begun++
	p.Err = c.awaitOpsLocked(ctx, c.opsOfLocked(ino))
	return false
}

// Unstage fails a staged publish, unless it has been sent.
func (c *Cache) Unstage(p *oplog.Publish, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Unstage(p, err)
}

// FinishFlush makes a snapshot that the hub has accepted the file's base. a is the hub's reply. The caller must release the
// returned records, and write the file's note.
func (c *Cache) FinishFlush(f *dirty.File, p *dirty.Snapshot, a fabric.Attr) dirty.Released {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.FinishFlush(f, p, a)
}

// EndPublish ends a publish's time in flight.
func (c *Cache) EndPublish(p *oplog.Publish) {
	if !p.Sent {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.EndPublish(p)
	c.inflight.ended++
	c.mu.Broadcast()
}

// AwaitPublishes waits for the publishes that are in flight in a quota tree.
func (c *Cache) AwaitPublishes(ctx context.Context, tree fabric.Ino) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ino := range c.files.Publishing() {
		if n := c.names.Known(ino); n == nil || n.State().Tree != tree {
			continue
		}
		if err := c.mu.Await(ctx, c.env, func() bool { return !c.files.IsPublishing(ino) }); err != nil {
			return err
		}
	}
	return nil
}

// Discard drops a file's unpublished changes. The caller must free their records.
func (c *Cache) Discard(f *dirty.File) dirty.Discarded {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Discard(f)
}

// SetParking makes a file's writers wait, or lets them go on.
func (c *Cache) SetParking(f *dirty.File, parking bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.SetParking(parking)
	c.mu.Broadcast()
}

// Identity returns the path, owner and mode by which the node last knew a file.
func (c *Cache) Identity(f *dirty.File) dirty.Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f.Identify(dirty.Identity{Path: c.names.LastPath(f.Ino)})
}

// Parked records that the hub has a file's unpublished content in the inode parkedAs, whose W the publish has given back. The
// caller must discard the file.
func (c *Cache) Parked(ss *Session, ino, parkedAs fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.NoteParked(ino)
	_, seq := ss.rights.Right(parkedAs)
	ss.stepLocked(rights.Given{Ino: parkedAs})
	ss.stepLocked(rights.Answered{Ack: rights.Ack{Ino: parkedAs, Seq: seq}})
}
