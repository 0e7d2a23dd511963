package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Release is rights that the node gives back without a recall.
type Release struct {
	Grants []rights.Grant
	ss     *Session
}

// makeRoomLocked is called when the cached names are overfull.
func (c *Cache) makeRoomLocked() { c.evictLocked(c.names.Victims(c.changes.NeedsW)) }

// evictLocked drops inodes that nothing depends on, and releases their rights.
func (c *Cache) evictLocked(inos []fabric.Ino) {
	ss := c.sess
	var grants []rights.Grant
	for _, ino := range inos {
		held := ss.grantLocked(ino)
		c.names.Remove(ino)
		c.guesses.Forget(ino)
		if held.Right != 0 {
			ss.stepLocked(rights.Given{Ino: ino})
			grants = append(grants, held)
		}
	}
	if len(grants) > 0 {
		release := &Release{grants, ss}
		c.env.Go(func() { ss.handler.Release(release) })
	}
}

// grantLocked returns what the session holds on an inode.
func (ss *Session) grantLocked(ino fabric.Ino) rights.Grant {
	right, seq := ss.rights.Right(ino)
	return rights.Grant{Ino: ino, Right: right, Seq: seq, Epoch: ss.rights.Epoch(), Term: ss.rights.Term()}
}

// Invalidated records that kernels have dropped what the rights covered. Only then may the hub be told.
func (r *Release) Invalidated() {
	r.ss.c.mu.Lock()
	defer r.ss.c.mu.Unlock()
	for _, g := range r.Grants {
		r.ss.stepLocked(rights.Answered{Ack: rights.Ack{Ino: g.Ino, Seq: g.Seq}})
	}
}

// idleCheckEvery is how often the node looks for idle directory rights, dirty markers and reservations.
const idleCheckEvery = 250 * time.Millisecond

// noteUseLocked restarts the idle time of W on a directory, and of any inode's dirty marker.
func (c *Cache) noteUseLocked(ino fabric.Ino) {
	c.guesses.NoteUse(ino)
	c.markers.NoteUse(ino, c.env.Now())
}

// releaseIdleLocked clears dirty markers and gives up W on directories where everything is published and nothing has
// happened for Config.Idle. The entries stay cached under D. It returns the grants to release at the hub.
func (ss *Session) releaseIdleLocked() (back []rights.Grant) {
	c := ss.c
	now := c.env.Now()
	if now.Sub(ss.lastIdleCheck) < idleCheckEvery/2 {
		return nil
	}
	ss.lastIdleCheck = now
	c.files.ClearIdleMarkers(ss.state, c.cfg.Idle)
	for _, dir := range c.guesses.TakeIdleDirs() {
		held := ss.grantLocked(dir)
		if held.Right&rights.W != 0 && !ss.rights.Recalled(dir) {
			ss.stepLocked(rights.Downgraded{Ino: dir})
			held.Right = rights.W
			back = append(back, held)
		}
	}
	c.evictLocked(c.guesses.TakeUnusedFiles())
	return back
}
