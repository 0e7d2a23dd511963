package hub

import (
	"context"
	"encoding/hex"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Session is one node's session during one term of this leader. It implements spoke.Hub and is safe for concurrent use.
// After the term it returns Unavailable, and Resume returns its successor.
//
// While code is OK, the session is in Namespace.sessions, and its term is the current one. Once code is set, it never changes.
type Session struct {
	n            *Namespace
	id           fabric.SessionID
	epoch        uint64
	node         string
	readOnly     bool
	answersPolls bool     // its node's release knows rights.Poll
	secretHash   [32]byte // SHA-256 of the secret
	term         fabric.Term
	calls        chan struct{} // semaphore for calls in progress

	// done is closed when the session ends (code is Fenced) or the term does (code is Unavailable). Namespace.mu guards
	// code and the fields below.
	done        chan struct{}
	code        fabric.Code
	lastRenewal fabric.Instant // when this leader received it; at first, when this leader opened or loaded the session
	used        bool           // its node has renewed it in this epoch
	standIn     bool           // see MarkStandIn
	rivalry     rivalry
	takeovers   streamTakeovers
	messages    []rights.Message // queued for the event stream
	newMessages chan struct{}    // signals new messages; capacity 1
	stream      int              // number of the Events call that receives them
	overflow    bool             // messages were lost, so the stream must end
	lockWaits   int              // locks it waits for
	finishing   []*writeChanges  // of the commands that are reading the state
	overtaken   []overtaken      // its latest changes that went ahead of a silent node's files, oldest first

	slots slots // has its own lock
}

// newSessionLocked returns the object for a session that is in the log.
func (n *Namespace) newSessionLocked(s namespace.Session) *Session {
	delete(n.ended, s.Node)
	n.neighbours.Return(s.Node)
	if !answersPolls(s) { // it has been rolled back
		n.neighbours.Forget(s.Node)
	}
	n.byNode[s.Node] = &Session{n: n, answersPolls: answersPolls(s), lastRenewal: n.deps.Boot(), id: s.ID, epoch: s.Epoch,
		node: s.Node, readOnly: s.ReadOnly, secretHash: s.SecretHash,
		term: n.term, calls: make(chan struct{}, n.cfg.MaxCalls), done: make(chan struct{}),
		newMessages: make(chan struct{}, 1), slots: slots{running: map[uint16][]*slotCommand{}}}
	return n.byNode[s.Node]
}

func sessionName(id fabric.SessionID) string { return hex.EncodeToString(id[:6]) }

func (s *Session) suspendLocked() { s.stopLocked(fabric.Unavailable) }

func (s *Session) fenceLocked() { s.stopLocked(fabric.Fenced) }

func (s *Session) stopLocked(code fabric.Code) {
	if s.code == fabric.OK {
		s.code = code
		close(s.done)
	}
}

// err returns why the session cannot be used, or nil.
func (s *Session) err() error {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return s.code
	}
	return nil
}

// begin admits a call; it waits while too many are in progress.
func (s *Session) begin(ctx context.Context) (end func(), err error) {
	select {
	case <-s.done:
		return nil, s.err()
	default:
	}
	select {
	case s.calls <- struct{}{}:
		return func() { <-s.calls }, nil
	case <-s.done:
		return nil, s.err()
	case <-ctx.Done():
		return nil, fabric.Canceled
	}
}

// Renew extends the lease. It replies only after confirming that this node still leads, so a deposed leader extends none.
func (s *Session) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error) {
	if len(open) > s.n.cfg.MaxOpen {
		return rights.Lease{}, fabric.Invalid
	}
	n := s.n
	n.mu.Lock()
	if s.code != fabric.OK {
		n.mu.Unlock()
		return rights.Lease{}, s.code
	}
	// Record it before the barrier, so that no expiry starts while the reply is in flight.
	s.lastRenewal = n.deps.Boot()
	s.used = s.used || dropped != 0
	n.stepLocked(rights.Renewed{Session: s.id, Epoch: s.epoch, Dropped: dropped, Open: open})
	e := n.lease
	if n.table.HasOverdueRecall(s.id) {
		n.unanswering.note(s.node, s.lastRenewal, rights.AckWithin(n.cfg.Rights.Lease))
	}
	n.mu.Unlock()
	if e.Code != fabric.OK {
		return rights.Lease{}, e.Code
	}
	if err := n.confirmTerm(ctx, s.term); err != nil {
		return rights.Lease{}, err
	}
	e.Lease.Wall = fabric.Time(n.deps.Wall().UnixNano())
	return e.Lease, nil
}

// Release implements spoke.Hub.
func (s *Session) Release(_ context.Context, g []rights.Grant) error {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return s.code
	}
	for _, g := range g {
		s.n.stepLocked(rights.Released{Session: s.id, Epoch: s.epoch, Grant: g})
	}
	return nil
}

// Ack implements spoke.Hub.
func (s *Session) Ack(_ context.Context, a []rights.Ack) error {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return s.code
	}
	for _, a := range a {
		if a.Ino == 0 {
			s.n.neighbours.Answer(s.n.deps.Boot(), s.node, a)
			s.n.wakePollersLocked()
			continue
		}
		s.n.stepLocked(rights.Acked{Session: s.id, Epoch: s.epoch, Ack: a})
	}
	return nil
}

// StatFS implements spoke.Hub.
func (s *Session) StatFS(ctx context.Context, dir fabric.Ino) (u fabric.Usage, err error) {
	if err := s.n.confirmTerm(ctx, s.term); err != nil {
		return u, err
	}
	s.n.view(func(v kv.View) { u = namespace.Usage(v, dir) })
	return u, nil
}

// Close implements spoke.Hub.
func (s *Session) Close(context.Context) error {
	s.n.mu.Lock()
	leaderCtx := s.n.leaderCtx
	code := s.code
	s.n.mu.Unlock()
	switch code {
	case fabric.OK:
	case fabric.Fenced:
		return nil
	default:
		return code
	}
	if _, err := s.n.propose(leaderCtx, &namespace.CloseSession{ID: s.id, Epoch: s.epoch}); err != nil {
		return err
	}
	s.n.mu.Lock()
	s.n.neighbours.Forget(s.node) // it has published everything
	s.n.mu.Unlock()
	s.n.removeSession(s.id, s.epoch)
	return nil
}

// Heard returns the oldest of the live sessions' last renewals, or now if there are none. All sessions can know of what
// was condemned before it.
func (n *Namespace) Heard() fabric.Instant {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := n.deps.Boot()
	for _, s := range n.sessions {
		at = min(at, s.lastRenewal)
	}
	return at
}
