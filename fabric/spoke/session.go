package spoke

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// session is a session with the hub, from Connect to its end.
type session struct {
	link   Link
	rights *rights.Cache // Spoke.mu guards it
	ivers  recentIvers
	slots  *slots
	claims clientClaims
	ctx    context.Context // ends with the session
	cancel context.CancelFunc
	lost   bool // the hub has ended it; Spoke.mu guards it
	// clearedTerm is the newest term before which nothing is cached here or in kernels. confirmedTerm is the term that
	// a renewal has confirmed to the hub, together with the open files. Spoke.mu guards both.
	clearedTerm   fabric.Term
	confirmedTerm fabric.Term
	// leaseChanged is closed and replaced when the lease changes state.
	leaseChanged chan struct{}

	// Used by runReintegration; Spoke.mu guards them.
	inoRange        inoRange
	toMark, toClear []fabric.Ino
	lastIdleCheck   fabric.Instant
}

func (ss *session) end() { ss.cancel() }

// sessionManager opens sessions and renews their leases. Only it replaces the current session, and it ends the old one's
// locks and forgets its metadata first.
type sessionManager struct {
	*coherentState
	quota    *byteQuotas
	locks    *lockManager
	recalls  *recaller
	recovery *recoverer
}

// connect opens a session, or reopens that of an old ticket. sent is the time of the successful request.
func (sm *sessionManager) connect(ctx context.Context, old namespace.Ticket) (link Link, sent fabric.Instant, err error) {
	var pause time.Duration
	for {
		sent = sm.deps.Boot()
		link, err := sm.deps.Connector.Connect(ctx, old)
		if err == nil {
			return link, sent, sm.deps.Tickets.Save(link.Ticket)
		}
		if fabric.CodeOf(err) != fabric.Unavailable {
			return Link{}, 0, fmt.Errorf("spoke: connect: %w", err)
		}
		sm.deps.Slog.Debug("hub unreachable; will retry", "err", err)
		if !backoff(ctx, &pause) {
			return Link{}, 0, fmt.Errorf("spoke: connect: %w", err)
		}
	}
}

// startSession makes link the current session, with a lease that counts from sent. It does not listen for recalls yet.
func (sm *sessionManager) startSession(link Link, sent fabric.Instant) *session {
	ss := &session{
		link: link, rights: rights.NewCache(link.Lease.Epoch, rights.CacheConfig{}),
		ivers: newRecentIvers(), slots: newSlots(), leaseChanged: make(chan struct{}),
	}
	ss.ctx, ss.cancel = context.WithCancel(sm.ctx)
	sm.cache.SetBlobs(link.Blobs)
	sm.quota.reset()
	sm.mu.Lock()
	sm.noteLeaseLocked()
	sm.sess, sm.meta.sess = ss, ss
	sm.inheritOpsLocked(ss)
	sm.broadcastLocked()
	sm.stepLocked(ss, rights.Leased{Sent: sent, Lease: link.Lease})
	sm.mu.Unlock()
	sm.workers.Go(func() { sm.runRenewals(ss) })
	sm.workers.Go(func() { sm.runLeaseClock(ss) })
	return ss
}

// leaseCheckEvery bounds how late a session notices that its lease is in jeopardy or has lapsed. It is far less than
// the time between those states.
const leaseCheckEvery = 250 * time.Millisecond

// runLeaseClock tells the rights cache that time passes, even while a renewal is blocked.
func (sm *sessionManager) runLeaseClock(ss *session) {
	t := time.NewTicker(leaseCheckEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			sm.mu.Lock()
			sm.recalls.startGivesLocked(ss, sm.stepLocked(ss, rights.Passed{}))
			sm.mu.Unlock()
		case <-ss.ctx.Done():
			return
		}
	}
}

// runRenewals renews the lease, and starts a new session when this one is lost.
func (sm *sessionManager) runRenewals(ss *session) {
	pause := time.Duration(0)
	for ss.ctx.Err() == nil {
		err := sm.renew(ss)
		switch {
		case sessionLost(err):
			sm.deps.Slog.Warn("session lost", "epoch", ss.link.Ticket.Epoch)
			sm.counters.sessionsLost.Add(1)
			sm.mu.Lock()
			ss.lost = true
			sm.mu.Unlock()
			ss.end()
			sm.workers.Go(sm.reestablishSession)
			return
		case err != nil:
			if pause == 0 && ss.ctx.Err() == nil {
				sm.deps.Slog.Info("cannot renew the lease; trying again", "err", err)
			}
			if !backoff(ss.ctx, &pause) {
				return
			}
			continue
		}
		pause = 0
		sm.mu.Lock()
		wait := ss.rights.NextRenewal().Sub(sm.deps.Boot())
		if ss.confirmedTerm != ss.clearedTerm {
			wait = 0 // confirm the new term at once, because other nodes wait for it
		}
		change := ss.leaseChanged
		sm.mu.Unlock()
		t := time.NewTimer(max(wait, 0))
		select {
		case <-change: // timers stop while the machine is suspended, but the lease does not
		case <-t.C:
		case <-ss.ctx.Done():
		}
		t.Stop()
	}
}

// renew sends one renewal, which also confirms clearedTerm.
func (sm *sessionManager) renew(ss *session) error {
	sm.mu.Lock()
	if ss.clearedTerm == 0 {
		ss.clearedTerm = ss.rights.Term() // the first term of a session has no predecessors
	}
	term := ss.clearedTerm
	var open []fabric.Ino
	if ss.confirmedTerm != term {
		for ino, n := range sm.meta.inodes {
			if n.opens > 0 {
				open = append(open, ino)
			}
		}
	}
	sm.mu.Unlock()
	ctx, cancel := context.WithTimeout(ss.ctx, 5*time.Second)
	defer cancel()
	sent := sm.deps.Boot()
	lease, err := ss.link.Hub.Renew(ctx, term, open)
	if err != nil {
		return err
	}
	answered := sm.deps.Boot()
	sm.counters.roundTrip.Store(int64(answered.Sub(sent)))
	sm.mu.Lock()
	sm.noteLeaseLocked()
	sm.clock.skew = rights.HubTime(lease, sent, answered, answered) - fabric.Time(sm.deps.Wall().UnixNano())
	sm.mu.Unlock()
	sm.step(ss, rights.Leased{Sent: sent, Lease: lease})
	sm.mu.Lock()
	ss.confirmedTerm = term
	sm.mu.Unlock()
	return nil
}

// confirmTerm tells the hub that nothing of earlier terms is in use, and then asks for the old rights again.
func (sm *sessionManager) confirmTerm(ss *session, term fabric.Term) {
	sm.renew(ss) // other nodes wait for it; if it fails, the next renewal confirms the term
	sm.recheck(ss, term)
}

// refusedPause is the time between attempts of a node that cannot get a session, because its access grant was withdrawn
// or its disk has no room for the ticket.
const refusedPause = 5 * time.Second

// reestablishSession opens a new session after the old one was lost. Chunks stay cached and metadata is dropped. Dirty
// data is published if nobody has changed the file, and parked otherwise.
func (sm *sessionManager) reestablishSession() {
	sm.locks.lose()
	sm.mu.Lock()
	sm.meta.forgetAll()
	sm.verifier++
	sm.staleSessions++
	sm.mu.Unlock()
	sm.workers.Go(func() {
		sm.observers.invalidateAll(sm.ctx)
		sm.mu.Lock()
		defer sm.mu.Unlock()
		sm.staleSessions--
		sm.broadcastLocked()
	})
	link, sent, err := sm.connect(sm.ctx, namespace.Ticket{}) // the old ticket is fenced
	for err != nil {
		if sm.ctx.Err() == nil {
			sm.deps.Slog.Error("cannot open a session; trying again", "err", err)
		}
		if sleep(sm.ctx, refusedPause) != nil {
			return
		}
		link, sent, err = sm.connect(sm.ctx, link.Ticket) // reopens a session that was opened but never used, if any
	}
	if was := sm.history.Swap(link.Info.History); was != link.Info.History {
		sm.deps.Slog.Warn("hub was restored; parking writes to content that it no longer has", "was", was, "is", link.Info.History)
		sm.closed.LoseOps(0)
		sm.recovery.forgetVersions()
		sm.recovery.suspendFlushesAfterRestore()
		sm.recovery.markers.startSweep(link.Info)
	}
	sm.recalls.listen(sm.startSession(link, sent))
	sm.recovery.recoverDirtyFiles(sm.ctx)
}

// readySession returns the session once the hub has the earlier deferred ops that wait for no upload. Except for reads it also
// waits until observers have dropped what they cached under a lost session, since a reply would make a kernel trust its pages again.
func (r resolver) readySession(ctx context.Context) (*session, error) {
	s := r.s
	ss, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.awaitLocked(ctx, func() bool { return s.staleSessions == 0 || r.forRead }); err != nil {
		return nil, err
	}
	return ss, s.awaitDeferredLocked(ctx, s.deferred.unhindered())
}
