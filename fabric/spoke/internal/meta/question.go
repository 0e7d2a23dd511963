package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Question is a call to the hub that changes nothing. Its methods cache the reply, and change the attributes in it to those that
// clients see.
type Question struct {
	ss        *Session
	lookup    names.Lookup
	overtakes bool // it has gone ahead of some deferred ops
}

// BeginQuestion returns once the hub has the deferred ops that a question about some inodes must follow.
func (ss *Session) BeginQuestion(ctx context.Context, inos []fabric.Ino) (*Question, error) {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &Question{ss: ss, lookup: c.names.BeginLookup()}
	all := c.ops.All()
	if err := c.awaitOpsLocked(ctx, c.ops.Before(inos...)); err != nil {
		return nil, err
	}
	q.overtakes = !c.ops.Reached(all)
	return q, nil
}

// CatchUp checks a reply with attributes of other inodes than those asked about. If deferred ops change any of them, it waits
// until the hub has those ops, and the question must be asked again.
func (q *Question) CatchUp(ctx context.Context, reply []*fabric.Attr) (askAgain bool, err error) {
	if !q.overtakes {
		return false, nil
	}
	c := q.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	var ops oplog.Point
	for _, a := range reply {
		if last := c.ops.LastOf(a.Ino); last != 0 {
			ops = append(ops, last)
		}
		isOutdated := a.Iver < q.ss.state.NewestVersion(a.Ino)
		askAgain = askAgain || isOutdated || len(ops) > 0
	}
	return askAgain, c.awaitOpsLocked(ctx, ops)
}

// StoreInodes takes the reply to an Acquire. With forStat, the attributes include what an inode's writer at another node has
// reported. A want of content whose writer has not published gets a partial state.
func (q *Question) StoreInodes(wants []rights.Want, grants []rights.Grant, states []namespace.Inode, forStat bool) {
	ss, c := q.ss, q.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range states {
		if states[i].Ino == 0 {
			c.names.Known(wants[i].Ino).Invalidate() // it was removed while its cached state was in flight
			continue
		}
		right := grants[i]
		right.Right &^= rights.Sole // which is news about the file, and no right
		accepted := ss.acceptLocked(right)
		c.names.StoreAcquired(ss.state.Session, &states[i], names.Acquired{Grant: grants[i], Accepted: accepted != nil, ForStat: forStat})
		lacksWrites := grants[i].Held || grants[i].Report != nil
		states[i].Partial = states[i].Partial || wants[i].Content && lacksWrites
	}
}

// StoreLookup takes the reply to a Lookup. It returns false if the caller must ask again, as in names.Table.StoreLookup.
func (q *Question) StoreLookup(grants []rights.Grant, found []namespace.Found) (ok bool) {
	ss, c := q.ss, q.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	accepted := ss.acceptLocked(grants...)
	return c.names.StoreLookup(ss.state.Session, q.lookup, grants, accepted, found)
}

// StorePage takes the reply to a List, advances the listing, and returns the page's entries.
func (q *Question) StorePage(l *Listing, grants []rights.Grant, page []namespace.Dirent, eof bool) []fabric.Entry {
	ss, c := q.ss, q.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	ss.acceptLocked(grants...)
	return c.names.StorePage(ss.state.Session, &l.Listing, grants, page, eof)
}

// NoteLookupWait leaves the wait for a lookup that has just ended to the open that may follow.
func (c *Cache) NoteLookupWait(found *namespace.Found, began fabric.Instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.NoteLookupWait(found, began)
}
