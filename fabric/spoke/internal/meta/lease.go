package meta

import (
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

func (ss *Session) hasLeaseLocked() bool { return ss.c.env.Now() < ss.rights.Until() }

func (c *Cache) isCutOffLocked() bool { return c.sess.Lost() || !c.sess.hasLeaseLocked() }

// noteLeaseLocked is called just before the node gets or renews a lease, and records the end of an outage.
func (c *Cache) noteLeaseLocked() {
	if c.isCutOffLocked() {
		c.reconnected = new(c.env.Now())
	}
}

func (ss *Session) noteLeaseStateLocked(state rights.State) {
	c := ss.c
	c.env.Go(func() {
		c.env.Log.Info("lease", "state", state.String())
		if state != rights.Live { // again at the lapse, for what was served during jeopardy
			ss.handler.InvalidateAll()
		}
	})
	c.mu.Broadcast()
	close(ss.leaseChanged)
	ss.leaseChanged = make(chan struct{})
}

// Contact describes the node's contact with the hub.
type Contact struct {
	LeaseLeft   time.Duration // not positive after the lapse
	SinceOutage time.Duration // how long ago the node last lacked a lease
	RoundTrip   time.Duration // of the last renewal
}

// Contact returns the present contact.
func (c *Cache) Contact() Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.env.Now()
	contact := Contact{LeaseLeft: c.sess.rights.Until().Sub(now), RoundTrip: c.roundTrip}
	switch {
	case c.sess.Lost() || contact.LeaseLeft <= 0:
	case c.reconnected == nil:
		contact.SinceOutage = math.MaxInt64
	default:
		contact.SinceOutage = now.Sub(*c.reconnected)
	}
	return contact
}

// Tick tells the session's rights that time has passed.
func (ss *Session) Tick() {
	ss.c.mu.Lock()
	defer ss.c.mu.Unlock()
	ss.startGivesLocked(ss.stepLocked(rights.Passed{}))
}

// Renewal is one request to extend the lease.
type Renewal struct {
	Term fabric.Term  // nothing of earlier terms is cached any more
	Open []fabric.Ino // the open files, if the leader of Term does not know them yet

	ss   *Session
	sent fabric.Instant // read before the request leaves, because the lease counts from then
}

// BeginRenewal returns a renewal that is to be sent at once.
func (ss *Session) BeginRenewal() *Renewal {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if ss.clearedTerm == 0 {
		ss.clearedTerm = ss.rights.Term() // the first term of a session has no predecessors
	}
	r := &Renewal{Term: ss.clearedTerm, ss: ss}
	if ss.confirmedTerm != r.Term {
		for n := range c.names.AllKnown() {
			if n.Opens > 0 {
				r.Open = append(r.Open, n.Ino)
			}
		}
	}
	r.sent = c.env.Now()
	return r
}

// Finish records the hub's answer.
func (r *Renewal) Finish(lease rights.Lease) {
	c := r.ss.c
	answered := c.env.Now()
	wall := fabric.Time(c.env.Wall().UnixNano())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.roundTrip = answered.Sub(r.sent)
	c.pending.Clock.Skew = rights.HubTime(lease, r.sent, answered, answered) - wall
	c.noteLeaseLocked()
	r.ss.stepLocked(rights.Leased{Sent: r.sent, Lease: lease})
	r.ss.confirmedTerm = r.Term
}

// NextRenewal returns how long the next renewal may wait, unless the lease changes state earlier.
func (ss *Session) NextRenewal() (wait time.Duration, changed <-chan struct{}) {
	ss.c.mu.Lock()
	defer ss.c.mu.Unlock()
	if ss.confirmedTerm != ss.clearedTerm {
		return 0, ss.leaseChanged // other nodes wait for the confirmation
	}
	return max(0, ss.rights.NextRenewal().Sub(ss.c.env.Now())), ss.leaseChanged
}

// MayGrantLocks reports whether the lease is valid, and the hub certainly has a regular file. Its locks would have ended with it.
func (ss *Session) MayGrantLocks(ino fabric.Ino) bool {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n == nil || n.State().Type != fabric.TypeFile {
		return false
	}
	exists := n.Opened || n.IsServable() && c.names.Valid(ino, rights.R)
	return exists && ss.hasLeaseLocked()
}
