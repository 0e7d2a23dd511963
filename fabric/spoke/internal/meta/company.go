package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// This file decides what a writer must do because its user also works nearby at other nodes. See "Several nodes" in
// docs/internals/write-order.md.

// recheckCompany is how often the node asks whether an inode that it goes on using still has company.
const recheckCompany = 10 * time.Second

// Poll answers the hub once a user's closed files and deferred ops are there.
func (ss *Session) Poll(p rights.Poll) {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	ss.polled[p.UID] = max(ss.polled[p.UID], p.Number)
	versions, lastOps := c.closed.PendingOfUser(p.UID)
	ops := oplog.Point(lastOps)
	if c.ops.Reached(ops) {
		ops = nil
	}
	c.ops.Expedite(ops)
	c.env.Go(func() { ss.handler.PublishClosed(p, versions, ops) })
}

func (c *Cache) followsOthers(by *Caller) bool {
	return !by.DurableAtSpoke && c.env.Has(feature.Neighbours)
}

// companyLocked returns a user's company under the newest W of an inode. A directory without W has none. While the inode has company
// and is under W, a call also asks the hub again in the background when that is due.
func (c *Cache) companyLocked(uid uint32, ino fabric.Ino) rights.Company {
	ss, n := c.sess, c.names.Known(ino)
	holdsW := ss.state.Holds(ino, rights.W)
	hubHasToldCompany := n != nil && n.Company.Polls != 0
	if !hubHasToldCompany || n.IsDir() && !holdsW {
		return rights.Alone
	}
	level := n.Company.Level
	if n.Company.Polls < ss.newestPoll(uid) {
		level = max(level, rights.Busy)
		if !n.IsDir() { // the hub no longer asks about it
			level = rights.Together
		}
	}
	if level != rights.Alone && holdsW {
		c.recheckIfDueLocked(uid, n)
	}
	return level
}

func (c *Cache) recheckIfDueLocked(uid uint32, n *names.Inode) {
	ss, ino, now := c.sess, n.Ino, c.env.Now()
	switch {
	case n.Company.Noticed == nil:
		n.Company.Noticed = &now
	case now.Sub(*n.Company.Noticed) >= recheckCompany:
		n.Company.Noticed = &now
		want := rights.Want{Ino: ino, Right: rights.W, Dir: c.names.LastDir(ino)}
		if n.IsDir() {
			want = rights.Want{Ino: ino, Right: rights.R | rights.D | rights.W, UID: uid}
		}
		c.env.Go(func() {
			ss.handler.Reacquire(want)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.noteUseLocked(ino)
			c.ops.Wake() // so that W is released when it is idle
		})
	}
}

// newestPoll returns the number of a user's newest poll. A new leader does not know the old grants, so its term counts as one.
func (ss *Session) newestPoll(uid uint32) uint64 {
	return max(ss.polled[uid], uint64(ss.rights.Term())<<32)
}

// inheritCompanyLocked gives the inode of a deferred create the company of its directory.
func (c *Cache) inheritCompanyLocked(uid uint32, dir, ino fabric.Ino) {
	parent := c.names.Ensure(dir)
	if parent.Company.Polls != 0 {
		c.names.Ensure(ino).Company = names.Company{Level: c.companyLocked(uid, dir), Polls: c.sess.newestPoll(uid)}
	}
}

// Company answers one caller's questions about its user's work at other nodes.
type Company struct {
	c  *Cache
	by Caller
}

// CompanyOf returns a caller's Company.
func CompanyOf(c *Cache, by Caller) Company { return Company{c, by} }

// MustPublish returns the version of a file that a close must wait for, or nil. The wait may end early if the hub still asks about
// the file. The file must count as closed already, so that a later poll finds it.
func (co Company) MustPublish(ino fabric.Ino) (own []order.Version, hubAsks bool) {
	c, by := co.c, co.by
	c.mu.Lock()
	defer c.mu.Unlock()
	v, unpublished := c.files.OrderedVersion(ino)
	if !unpublished || !c.followsOthers(&by) {
		return nil, true
	}
	level := c.companyLocked(by.Writer.UID, ino)
	mustWait := level == rights.Together
	if level == rights.Busy {
		inLongRun := c.guesses.NoteBusyClose()
		mustWait = !inLongRun
	}
	if mustWait {
		return []order.Version{v}, level == rights.Busy
	}
	return nil, true
}

// NearbyOfTruncation returns the op that must reach the hub before a file under W is made shorter, or nil.
func (co Company) NearbyOfTruncation(ino fabric.Ino) *namespace.Nearby {
	c, by := co.c, co.by
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.followsOthers(&by) {
		return nil
	}
	level := c.companyLocked(by.Writer.UID, ino)
	if level == rights.Alone || order.IsSQLiteJournal(c.names.Known(ino).LastName().Name) {
		return nil
	}
	return &namespace.Nearby{Dir: c.names.LastDir(ino), UID: by.Writer.UID, Destroys: true}
}

// Nearby returns what the hub needs to order an op after other nodes' files, or nil if it follows none.
func (co Company) Nearby(op namespace.Op) *namespace.Nearby {
	c, by := co.c, co.by
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nearbyLocked(&by, op)
}

func (c *Cache) nearbyLocked(by *Caller, op namespace.Op) *namespace.Nearby {
	create, isCreate := op.(*namespace.Make)
	isMkdir := isCreate && create.Spec.Type == fabric.TypeDir // unrelated jobs often make their directories side by side
	if isMkdir || !order.Applies(op) || !c.followsOthers(by) {
		return nil
	}
	touched := namespace.FootprintOf(op)
	last := touched.Entries[len(touched.Entries)-1]
	dir := c.names.Dir(last.Dir)
	isFree := dir.Knows(last.Name) && dir.At(last.Name).Ino == 0
	return &namespace.Nearby{Dir: last.Dir, UID: by.Writer.UID, Destroys: touched.Holders != nil && !isFree}
}

// needsHubOrderLocked reports whether a change must not be deferred, because it may have to follow other nodes' files. Like
// companyLocked, it may ask the hub again in the background.
func (ch *Change) needsHubOrderLocked() bool {
	entries := namespace.FootprintOf(ch.Op).Entries
	if len(entries) == 0 {
		return false
	}
	level := ch.c.companyLocked(ch.Writer.UID, entries[len(entries)-1].Dir)
	if level == rights.Alone {
		return false
	}
	change := ch.c.nearbyLocked(&ch.Caller, ch.Op)
	return change != nil && (change.Destroys || level == rights.Together)
}
