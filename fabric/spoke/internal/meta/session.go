package meta

import (
	"context"
	"encoding/binary"
	"math"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Session is a session with the hub, from Connect to its end.
type Session struct {
	Ctx     context.Context // ends with the session
	End     context.CancelFunc
	Ticket  namespace.Ticket
	History uint64
	Lease   time.Duration
	// Link is the way to the hub. This package only passes it on.
	Link any

	lost         atomic.Bool
	state        *pending.Session
	leaseChanged chan struct{} // closed and replaced when the lease changes state
	// clearedTerm is the newest term before which nothing is cached here or in kernels. confirmedTerm is the term that
	// a renewal has confirmed to the hub, together with the open files.
	clearedTerm   fabric.Term
	confirmedTerm fabric.Term

	lastIdleCheck fabric.Instant
}

// Lost reports whether the hub has ended the session.
func (ss *Session) Lost() bool { return ss.lost.Load() }

// Tag identifies the session in the journal. It is never 0, and stays the same when the session is reopened.
func (ss *Session) Tag() uint32 { return binary.LittleEndian.Uint32(ss.Ticket.Session[:]) | 1 }

// StartSession makes a new session the current one, with its first lease. link becomes its Link.
func (c *Cache) StartSession(ticket namespace.Ticket, history uint64, first rights.Leased, link any) *Session {
	ss := &Session{
		Ticket: ticket, History: history, Lease: first.Lease.Length, Link: link,
		leaseChanged: make(chan struct{}),
	}
	ss.Ctx, ss.End = context.WithCancel(c.env.Ctx)
	ss.state = &pending.Session{
		Session: names.NewSession(ss.Ctx, first.Lease.Epoch), Markers: markers.Session{History: history}, History: history, Tag: ss.Tag(),
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sess != nil {
		ss.state.Number = c.sess.state.Number + 1
		c.noteLeaseLocked()
	}
	c.sess = ss
	c.table.SetSession(ss.state.Session)
	c.pending.SetSession(ss.state)
	c.stepLocked(ss, first)
	return ss
}

// Current returns the latest session, which may be lost.
func (c *Cache) Current() *Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sess
}

// AwaitSession returns the current session. If that is lost, it waits for the next one.
func (c *Cache) AwaitSession(ctx context.Context) (*Session, error) {
	if c.env.Abandoned.Load() {
		return nil, fabric.Stale
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.mu.Await(ctx, c.env, func() bool { return !c.sess.Lost() }); err != nil {
		return nil, err
	}
	return c.sess, nil
}

// ReadySession returns the session once the hub has the earlier deferred ops that wait for no upload. Except for reads it also
// waits until observers have dropped what they cached under a lost session, since a reply would make a kernel trust its pages again.
func (c *Cache) ReadySession(ctx context.Context, forRead bool) (*Session, error) {
	ss, err := c.AwaitSession(ctx)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.mu.Await(ctx, c.env, func() bool { return c.staleSessions == 0 || forRead }); err != nil {
		return nil, err
	}
	return ss, c.awaitDeferredLocked(ctx, c.ops.Before())
}

// AwaitLease waits while the lease has lapsed. A change that is held back here has not been sent, so its caller can
// still be told that nothing happened.
func (c *Cache) AwaitLease(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.env.Now() < c.sess.state.Rights.Until() })
}

// AwaitConnected returns the session once it is neither lost nor without a lease.
func (c *Cache) AwaitConnected(ctx context.Context) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.mu.Await(ctx, c.env, func() bool { return !c.cutOffLocked() })
	return c.sess, err
}

// Lapsed returns how long ago the lease ended. ok is false while it lasts.
func (c *Cache) Lapsed() (age time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	age = c.env.Now().Sub(c.sess.state.Rights.Until())
	return age, age >= 0
}

// noteLeaseLocked is called just before the node gets or renews a lease, and records the end of an outage.
func (c *Cache) noteLeaseLocked() {
	if c.cutOffLocked() {
		c.reconnected = new(c.env.Now())
	}
}

func (c *Cache) cutOffLocked() bool {
	return c.sess.Lost() || c.env.Now() >= c.sess.state.Rights.Until()
}

// SinceOutage returns how long ago the node last lacked a lease.
func (c *Cache) SinceOutage() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.cutOffLocked():
		return 0
	case c.reconnected == nil:
		return math.MaxInt64
	}
	return c.env.Now().Sub(*c.reconnected)
}

// Tick tells a session's rights that time has passed.
func (c *Cache) Tick(ss *Session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startGivesLocked(ss, c.stepLocked(ss, rights.Passed{}))
}

// Renewal is one request to extend the lease.
type Renewal struct {
	Term fabric.Term  // nothing of earlier terms is cached any more
	Open []fabric.Ino // the open files, if the leader of Term does not know them yet
	sent fabric.Instant
}

// BeginRenewal must come just before the renewal is sent.
func (c *Cache) BeginRenewal(ss *Session) (r Renewal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ss.clearedTerm == 0 {
		ss.clearedTerm = ss.state.Rights.Term() // the first term of a session has no predecessors
	}
	r.Term = ss.clearedTerm
	if ss.confirmedTerm != r.Term {
		for n := range c.table.AllKnown() {
			if n.Opens > 0 {
				r.Open = append(r.Open, n.Ino)
			}
		}
	}
	r.sent = c.env.Now()
	return r
}

// Renewed records the hub's answer to a renewal.
func (c *Cache) Renewed(ss *Session, r Renewal, lease rights.Lease) {
	answered := c.env.Now()
	wall := fabric.Time(c.env.Wall().UnixNano())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.roundTrip = answered.Sub(r.sent)
	c.pending.Clock.Skew = rights.HubTime(lease, r.sent, answered, answered) - wall
	c.noteLeaseLocked()
	c.stepLocked(ss, rights.Leased{Sent: r.sent, Lease: lease})
	ss.confirmedTerm = r.Term
}

// NextRenewal returns how long the next renewal may wait, unless the lease changes state earlier.
func (c *Cache) NextRenewal(ss *Session) (wait time.Duration, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ss.confirmedTerm != ss.clearedTerm {
		return 0, ss.leaseChanged // other nodes wait for the confirmation
	}
	return max(0, ss.state.Rights.NextRenewal().Sub(c.env.Now())), ss.leaseChanged
}

// RoundTrip returns how long the last renewal took.
func (c *Cache) RoundTrip() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roundTrip
}

// TermCleared records that kernels cache nothing from before a term.
func (c *Cache) TermCleared(ss *Session, term fabric.Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepLocked(ss, rights.Cleared{Term: term})
	ss.clearedTerm = max(ss.clearedTerm, term)
}

// LoseSession ends a session that the hub has ended. Callers then wait for the next one.
func (c *Cache) LoseSession(ss *Session) {
	c.mu.Lock()
	ss.lost.Store(true)
	c.mu.Unlock()
	ss.End()
}

// ForgetSession drops what was cached under a lost session. Call cleared once kernels have dropped it too.
func (c *Cache) ForgetSession() (cleared func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.ForgetAll()
	c.staleSessions++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.staleSessions--
		c.mu.Broadcast()
	}
}

// ForgetAll drops all cached names and attributes.
func (c *Cache) ForgetAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.ForgetAll()
	c.mu.Broadcast()
}

// Stamp returns a time stamp for a local change.
func (c *Cache) Stamp() fabric.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pending.Clock.Next()
}
