package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// This file takes the hub's messages. None of them blocks: the slow part runs in the session's Handler.

// Push caches the new values of names that another node has changed.
func (ss *Session) Push(p *rights.Push) {
	ss.c.mu.Lock()
	defer ss.c.mu.Unlock()
	ss.stepLocked(rights.Pushed{Push: *p})
}

// Invalidate suspends the names that another node is about to change.
func (ss *Session) Invalidate(v *rights.Invalidation) {
	ss.c.mu.Lock()
	defer ss.c.mu.Unlock()
	ss.stepLocked(rights.Invalidated{Invalidation: *v})
}

// acknowledgeInvalidationLocked sends the ack once observers have dropped the names.
func (ss *Session) acknowledgeInvalidationLocked(v rights.Invalidation) {
	kept := ss.c.names.NoteInvalidation(v.Ino)
	ack := rights.Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change, Kept: kept}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: v.Ino}}
	for _, name := range v.Names {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: v.Ino, Name: name})
	}
	ss.c.env.Go(func() { ss.handler.Acknowledge(keys, ack) })
}

// Recall answers a recall, at once or at the end of a writer's or a reader's hold. The hub limits the number of recalls, and so that
// of the goroutines.
func (ss *Session) Recall(r rights.Recall) {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Kind == rights.RecallReport {
		answered := ss.reportLocked(r)
		if answered {
			return
		}
		r.Kind = rights.RecallPublish
	}
	if r.Kind == rights.RecallPublish && c.names.Known(r.Ino).IsDir() {
		r.Kind = rights.Shared // a directory has nothing to publish but its ops
	}
	if !ss.mustHoldLocked(r) && !ss.readerHoldsLocked(r) {
		ss.beginRecallLocked(r)
		return
	}
	c.env.Go(func() {
		ss.awaitHoldEnd(r)
		ss.awaitReaders(r)
		if ss.Ctx.Err() == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			ss.beginRecallLocked(r)
		}
	})
}

func (ss *Session) beginRecallLocked(r rights.Recall) {
	if r.Kind == rights.RecallPublish && !isBeingWritten(ss.c.names.Known(r.Ino)) && !ss.rights.ReturnsW(r.Ino) {
		r.Kind = rights.Shared // the requester may as well cache the attributes
	}
	ss.startGivesLocked(ss.stepLocked(rights.Recalled{Recall: r}))
}

// isBeingWritten reports whether a file has been written here, and is still open or unpublished. n may be nil.
func isBeingWritten(n *names.Inode) bool {
	if n == nil || n.File == nil {
		return false
	}
	return n.Opens > 0 || n.IsDirty()
}

// startGivesLocked starts a goroutine for each Give among the effects. State under R and D stops being used at once.
func (ss *Session) startGivesLocked(effects []rights.CacheEffect) {
	c := ss.c
	for _, e := range effects {
		give, ok := e.(rights.Give)
		if !ok {
			continue
		}
		r := give.Recall
		if r.Kind == rights.RecallPublish && give.Had&rights.W != 0 {
			f := c.names.Known(r.Ino).File
			c.env.Go(func() { ss.handler.PublishForStat(r, f) })
			continue
		}
		c.guesses.NoteRecall(r.Ino, give.Had)
		c.names.BeginRecall(ss.state.Session, give)
		c.env.Go(func() { ss.handler.GiveBack(ss.beginReturn(give)) })
	}
}

// reportLocked answers a RecallReport without waiting for an upload or a deferred op, if it can. See "Attributes of a file that is
// being written" in docs/internals/coherence.md.
func (ss *Session) reportLocked(r rights.Recall) (answered bool) {
	c := ss.c
	n := c.names.Known(r.Ino)
	if ss != c.sess || n == nil || !ss.state.Holds(r.Ino, rights.W) {
		return false
	}
	keepsW := isBeingWritten(n) || c.ops.Len() > 0 || c.guesses.IsWithinHold(r.Ino) // or it could be given back at once
	if !keepsW || !c.knowsAttrLocked(n) {
		return ss.rights.Recalled(r.Ino) // the end of W is an answer too
	}
	ack := rights.Ack{Ino: r.Ino, Seq: r.Seq, Kept: rights.W | rights.R}
	if n.IsDirty() || c.ops.LastOf(r.Ino) != 0 {
		ack.Report = &rights.Report{Attr: c.names.AttrOf(n), Base: n.State().Iver}
	}
	c.env.Go(func() { ss.handler.Acknowledge(nil, ack) })
	return true
}

// knowsAttrLocked reports whether the cache has all changes of an inode under W, and they are to be published rather
// than parked.
func (c *Cache) knowsAttrLocked(n *names.Inode) bool {
	if !n.IsValid() || c.markers.IsReplaying(n.Ino) {
		return false
	}
	return !n.IsDirty() || !n.File.Parking() && c.files.WillBePublished(n.File)
}
