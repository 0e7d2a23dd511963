package meta

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/internal/feature"
)

// DueFiles returns the files that the background should flush now, and the number of all dirty files.
func (c *Cache) DueFiles() (due []*dirty.File, all int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.env.Now()
	for ino, n := range c.unpublished {
		if n.File.Due(now, c.cfg.Linger, c.ops.LastOf(ino) == 0) && (n.File.Inline() || !c.closed.Postpones(ino)) {
			due = append(due, n.File)
		}
	}
	return due, len(c.unpublished)
}

// HurryAll ends the lingering of all deferred ops and dirty files.
func (c *Cache) HurryAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops.Expedite(c.ops.All())
	for _, n := range c.unpublished {
		n.File.Hurry()
	}
}

// standingLocked returns what the cache knows of a file in a session. Its base can have changed after a lost session.
func (c *Cache) standingLocked(ss *Session, f *dirty.File) dirty.Standing {
	right, _ := ss.names.Rights.Right(f.Ino)
	n := c.table.Known(f.Ino)
	known := n != nil && n.File == f && n.IsValid() && !n.State().Partial
	return dirty.Standing{Session: ss.Tag(), HoldsW: right&rights.W != 0, BaseChanged: known && !f.HasBase(c.hasher, &n.State().Content)}
}

// AppliedFlush returns a snapshot whose publish the hub has applied although no reply came, or nil, and the hub's attributes.
func (c *Cache) AppliedFlush(f *dirty.File) (*dirty.Snapshot, fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.table.Known(f.Ino)
	if n == nil || n.File != f || !n.IsValid() || n.State().Partial {
		return nil, fabric.Attr{}
	}
	return f.Applied(c.hasher, n.State()), n.State().Attr
}

// BeginFlush is dirty.File.BeginFlush with the file's present standing.
func (c *Cache) BeginFlush(ss *Session, f *dirty.File, p *dirty.Snapshot, endUpload context.CancelCauseFunc) dirty.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f.BeginFlush(p, c.standingLocked(ss, f), endUpload)
}

// GrowFlush is dirty.File.Grow, provided that the node has held W since the flush began.
func (c *Cache) GrowFlush(ss *Session, f *dirty.File, p *dirty.Snapshot, cut int64) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.standingLocked(ss, f)
	return ss == c.sess && st.HoldsW && !p.Op.Unheld && !st.BaseChanged && f.Grow(p, cut)
}

// maxUnorderedPublishes keeps the result of a batch without an Ordered within namespace.MaxResult, so that a retry still gets it.
const maxUnorderedPublishes = 3

// mayStageLocked reports whether a file's publish goes with the deferred ops.
func (c *Cache) mayStageLocked(ino fabric.Ino) bool {
	if c.env.Ordered() {
		return c.ops.LastOf(ino) != 0 || c.ops.FirstFollower(ino) != 0
	}
	n := c.unpublished[ino]
	return n != nil && n.IsPrivate() && c.ops.LastOf(ino) != 0 && c.ops.Staged() < maxUnorderedPublishes &&
		n.File.Inline() && c.env.ClusterHas(feature.EarlyPublishes)
}

// BeginPublish makes a publish go with or after the deferred ops of its file. If it is staged, a batch takes it and closes p.Done.
// Otherwise the caller sends it, unless p.Err is set. hurry ends the lingering of the file's ops. EndPublish must follow.
func (c *Cache) BeginPublish(ctx context.Context, ss *Session, p *oplog.Publish, hurry bool) (staged bool) {
	ino := p.Op.Ino
	p.Session = ss.number
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Err = c.mu.Await(ctx, c.env, func() bool { return c.inflight.promises[ino] == 0 }); p.Err != nil {
		return false
	}
	if c.mayStageLocked(ino) {
		c.ops.Stage(p)
		if hurry {
			c.ops.Expedite(c.opsOfLocked(ino))
		}
		return true
	}
	p.Sent = true
	c.countPublishLocked(ino)
	p.Err = c.awaitDeferredLocked(ctx, c.opsOfLocked(ino))
	return false
}

// countPublishLocked prevents new deferred ops on a file until EndPublish.
func (c *Cache) countPublishLocked(ino fabric.Ino) {
	c.inflight.publishes.Add(ino, 1)
	c.inflight.begun++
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
	published := f.FinishPublish(p, &a, c.env.Now())
	c.closed.Settle(f.Ino, p.Seq)
	if f.Clean() {
		delete(c.unpublished, f.Ino)
	} else {
		c.prepareNoteLocked(f)
	}
	if n := c.table.Known(f.Ino); n != nil && n.File == f && n.IsValid() {
		c.table.StorePublished(n, a, p.Op.Content)
	}
	return published
}

// EndPublish ends a publish's time in flight.
func (c *Cache) EndPublish(p *oplog.Publish) {
	if !p.Sent {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.publishes.Add(p.Op.Ino, -1)
	c.inflight.ended++
	if c.ops.FirstFollower(p.Op.Ino) != 0 {
		c.ops.Wake()
	}
	c.mu.Broadcast()
}

// AwaitPublishes waits for the publishes that are in flight in a quota tree.
func (c *Cache) AwaitPublishes(ctx context.Context, tree fabric.Ino) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ino := range slices.Sorted(maps.Keys(c.inflight.publishes)) {
		if n := c.table.Known(ino); n == nil || n.State().Tree != tree {
			continue
		}
		if err := c.mu.Await(ctx, c.env, func() bool { return c.inflight.publishes[ino] == 0 }); err != nil {
			return err
		}
	}
	return nil
}

// Discard drops a file's unpublished changes. The caller must free their records.
func (c *Cache) Discard(f *dirty.File) dirty.Discarded {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.unpublished[f.Ino]; n != nil && n.File == f {
		delete(c.unpublished, f.Ino)
	}
	return f.Discard()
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
	return f.Identify(dirty.Identity{Path: c.table.LastPath(f.Ino)})
}

// Parked records that the hub has a file's unpublished content in the inode parkedAs, whose W the publish has given back. The
// caller must discard the file.
func (c *Cache) Parked(ss *Session, ino, parkedAs fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loseFileLocked(ino) // again, for the changes that have begun meanwhile
	c.parked++
	c.verifier++
	delete(c.unpublished, ino)
	if n := c.table.Known(ino); n != nil {
		n.Invalidate()
		n.File = nil
		n.Parks++
	}
	_, seq := ss.names.Rights.Right(parkedAs)
	c.stepLocked(ss, rights.Given{Ino: parkedAs})
	c.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: parkedAs, Seq: seq}})
}
