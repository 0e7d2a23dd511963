package meta

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Session is a session with the hub, from Connect to its end. Only the newest session accepts grants, and a lost one stays lost.
// Cache.mu guards the fields that change, but lost may be read without it.
type Session struct {
	Ctx     context.Context // ends with the session
	Ticket  namespace.Ticket
	History uint64        // the hub's; a restore changes it
	Lease   time.Duration // the length of a lease

	c       *Cache
	handler Handler
	end     context.CancelFunc // of Ctx
	lost    atomic.Bool
	state   *pending.Session
	rights  *rights.Cache // that of state

	leaseChanged chan struct{} // closed and replaced when the lease changes state
	// clearedTerm is the newest term before which nothing is cached here or in kernels. confirmedTerm is the term that
	// a renewal has confirmed to the hub, together with the open files.
	clearedTerm   fabric.Term
	confirmedTerm fabric.Term
	lastIdleCheck fabric.Instant    // by releaseIdleLocked
	polled        map[uint32]uint64 // the number of each user's newest poll
}

// Handler carries out those effects of a session that no caller waits for. Each call has a goroutine of its own.
// Package session implements it.
type Handler interface {
	// InvalidateAll makes kernels drop all that they have cached.
	InvalidateAll()
	// BeginTerm does the same for a new leader, and then checks what was cached.
	BeginTerm(*Term)
	// Acknowledge makes kernels drop keys, if there are any, and then sends the ack.
	Acknowledge([]fabric.Key, rights.Ack)
	// GiveBack carries out a recall.
	GiveBack(*Return)
	// PublishForStat publishes a file for another node that wants its attributes, and keeps W.
	PublishForStat(rights.Recall, *dirty.File)
	// PublishClosed answers a poll once the hub has some versions and deferred ops.
	PublishClosed(rights.Poll, []order.Version, oplog.Point)
	// Reacquire asks for a W that the node has, to learn its present company.
	Reacquire(rights.Want)
	// Release gives rights back without a recall.
	Release(*Release)
}

// NewSession returns a session that the hub has opened with a lease. It is of no use before Start.
func (c *Cache) NewSession(ticket namespace.Ticket, history uint64, lease rights.Lease) *Session {
	ss := &Session{Ticket: ticket, History: history, Lease: lease.Length, c: c, leaseChanged: make(chan struct{})}
	ss.polled = map[uint32]uint64{}
	ss.Ctx, ss.end = context.WithCancel(c.env.Ctx)
	ss.state = &pending.Session{
		Session: names.NewSession(ss.Ctx, lease.Epoch), Markers: markers.Session{History: history}, History: history, Tag: ss.Tag(),
	}
	ss.rights = ss.state.Rights
	return ss
}

// Start makes the session the current one, with its first lease.
func (ss *Session) Start(first rights.Leased, h Handler) {
	c := ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sess != nil {
		ss.state.Number = c.sess.state.Number + 1
		c.noteLeaseLocked()
	}
	ss.handler = h
	c.sess = ss
	c.names.SetSession(ss.state.Session)
	c.pending.SetSession(ss.state)
	ss.stepLocked(first)
}

// Lose ends a session that the hub has ended. Callers then wait for the next one.
func (ss *Session) Lose() {
	ss.c.mu.Lock()
	ss.lost.Store(true)
	ss.c.mu.Unlock()
	ss.end()
}

// Lost reports whether the hub has ended the session.
func (ss *Session) Lost() bool { return ss.lost.Load() }

// Tag identifies the session in the journal. It is never 0, and stays the same when the session is reopened.
func (ss *Session) Tag() uint32 { return binary.LittleEndian.Uint32(ss.Ticket.Session[:]) | 1 }

// stepLocked passes an event to the session's rights, and carries out the effects, except for Give.
func (ss *Session) stepLocked(event rights.CacheEvent) []rights.CacheEffect {
	c := ss.c
	effects := ss.rights.Step(c.env.Now(), event, nil)
	switch event.(type) {
	case rights.Leased, rights.Recalled, rights.Answered:
		c.mu.Broadcast()
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case rights.NewTerm:
			c.names.EndTerm(ss.state.Session)
			c.mu.Broadcast()
			c.env.Go(func() { ss.handler.BeginTerm(&Term{Number: e.Term, ss: ss}) })
		case rights.Suspend:
			ss.acknowledgeInvalidationLocked(e.Invalidation)
		case rights.Resume:
			c.names.ApplyPush(ss.state.Session, &e.Push)
		case rights.Gap:
			c.names.Forget(e.Ino)
		case rights.Changed:
			ss.noteLeaseStateLocked(e.To)
		}
	}
	return effects
}

// acceptLocked records grants, and returns those whose state may be cached.
func (ss *Session) acceptLocked(grants ...rights.Grant) (accepted []rights.Grant) {
	c := ss.c
	for _, g := range grants {
		if g.Right == 0 || ss != c.sess {
			continue
		}
		effects := ss.stepLocked(rights.Granted{Grant: g})
		if !slices.ContainsFunc(effects, isAccepted) {
			continue
		}
		accepted = append(accepted, g)
		if g.Polls != 0 {
			c.names.Ensure(g.Ino).Company = names.Company{Level: g.Company, Polls: g.Polls}
		}
		c.guesses.NoteGrant(g)
		if c.guesses.WritersWait(g.Ino) {
			c.mu.Broadcast() // a recall may be waiting for this grant
		}
	}
	return accepted
}

func isAccepted(e rights.CacheEffect) bool {
	_, ok := e.(rights.Accepted)
	return ok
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
	return ss, c.awaitOpsLocked(ctx, c.ops.Before())
}

// AwaitLease waits while the lease has lapsed. A change that is held back here has not been sent, so its caller can
// still be told that nothing happened.
func (c *Cache) AwaitLease(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.sess.hasLeaseLocked() })
}

// AwaitConnected returns the session once it is neither lost nor without a lease.
func (c *Cache) AwaitConnected(ctx context.Context) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.mu.Await(ctx, c.env, func() bool { return !c.isCutOffLocked() })
	return c.sess, err
}
