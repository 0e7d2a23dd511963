package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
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

// Flush is one attempt to upload and publish a version of a file. Its caller holds the file's Flush lock.
type Flush struct {
	*dirty.Snapshot
	File *dirty.File

	c  *Cache
	ss *Session // in which it began; nil for the result of AppliedFlush or AppliedBefore
}

// BeginFlush takes a snapshot of a file, unless the verdict is NothingToFlush or Undecided. It is dirty.File.BeginFlush with the
// file's present standing.
func (ss *Session) BeginFlush(f *dirty.File, endUpload context.CancelCauseFunc) (*Flush, dirty.Verdict) {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	fl := &Flush{Snapshot: &dirty.Snapshot{}, File: f, c: c, ss: ss}
	return fl, f.BeginFlush(fl.Snapshot, c.files.Standing(ss.state, f), endUpload)
}

// AppliedFlush returns a flush whose publish the hub has applied although no reply came, or nil, and the hub's attributes. Only
// its PrepareNextNote and Finish may be called.
func (c *Cache) AppliedFlush(f *dirty.File) (*Flush, fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	applied, attr := c.files.Applied(f)
	if applied == nil {
		return nil, attr
	}
	return &Flush{Snapshot: applied, File: f, c: c}, attr
}

// AppliedBefore is AppliedFlush for an inode that the hub has reported after it refused this flush.
func (fl *Flush) AppliedBefore(there *namespace.Inode) *Flush {
	applied := fl.c.files.AppliedIn(fl.File, there)
	if applied == nil {
		return nil
	}
	return &Flush{Snapshot: applied, File: fl.File, c: fl.c}
}

// AdoptVersion is pending.Files.AdoptVersion.
func (fl *Flush) AdoptVersion(there *namespace.Inode) bool {
	fl.c.mu.Lock()
	defer fl.c.mu.Unlock()
	return fl.c.files.AdoptVersion(fl.File, fl.Snapshot, there)
}

// Grow is dirty.File.Grow, provided that the node has held W since the flush began.
func (fl *Flush) Grow(cut int64) (more bool) {
	fl.c.mu.Lock()
	defer fl.c.mu.Unlock()
	if !fl.c.files.MayGrow(fl.ss.state, fl.File, fl.Snapshot) {
		return false
	}
	return fl.File.Grow(fl.Snapshot, cut)
}

// PrepareNextNote prepares the note of the writes that Finish will leave. The caller must write it before the journal says that the
// version is published.
func (fl *Flush) PrepareNextNote(a fabric.Attr) {
	fl.c.mu.Lock()
	defer fl.c.mu.Unlock()
	fl.c.files.PrepareNextNote(fl.File, fl.Snapshot, &a)
}

// Finish makes the version the file's base, once the hub has accepted it with the reply a. The caller must release the returned
// records.
func (fl *Flush) Finish(a fabric.Attr) dirty.Released {
	fl.c.mu.Lock()
	defer fl.c.mu.Unlock()
	if fl.ss == nil { // no Publish.End follows, and promises may be waiting
		defer fl.c.mu.Broadcast()
	}
	return fl.c.files.FinishFlush(fl.File, fl.Snapshot, a)
}

// Publish is one attempt to publish an uploaded version. If it is Staged, a batch of deferred ops takes it, and that batch's Finish
// or Fail closes Done. Otherwise the caller sends it, unless Err is set. End must follow.
type Publish struct {
	oplog.Publish
	Staged bool

	c *Cache
}

// BeginPublish makes a publish go with or after the deferred ops of its file. It sends nothing itself. It stages the publish if
// deferred ops touch or follow the file, and hurry then ends the lingering of the file's own ops.
func (fl *Flush) BeginPublish(ctx context.Context, hurry bool) *Publish {
	c, ino := fl.c, fl.Op.Ino
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &Publish{Session: fl.ss.state.Number, Op: &fl.Op, Seq: fl.Seq, c: c}
	p.Err = c.mu.Await(ctx, c.env, func() bool { return !c.files.IsPromising(ino) })
	switch {
	case p.Err != nil:
	case c.files.TravelsWithOps(ino):
		p.Staged = true
		c.ops.Stage(&p.Publish)
		if hurry {
			c.ops.Expedite(c.opsOfLocked(ino))
		}
	default:
		c.files.BeginPublish(&p.Publish)
		c.inflight.begun++
		p.Err = c.awaitOpsLocked(ctx, c.opsOfLocked(ino))
	}
	return p
}

// Unstage fails a staged publish, unless it has been sent.
func (p *Publish) Unstage(err error) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	p.c.ops.Unstage(&p.Publish, err)
}

// End ends the publish's time in flight.
func (p *Publish) End() {
	if !p.Sent {
		return
	}
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.EndPublish(&p.Publish)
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
