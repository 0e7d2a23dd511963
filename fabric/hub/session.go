package hub

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"io"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Session is one node's session during one term of this leader. It implements spoke.Hub and is safe for concurrent use.
// After the term it returns Unavailable, and Resume returns its successor.
type Session struct {
	n          *Namespace
	id         fabric.SessionID
	epoch      uint64
	node       string
	readOnly   bool
	secretHash [32]byte // SHA-256 of the secret
	term       fabric.Term
	calls      chan struct{} // semaphore for calls in progress

	// done is closed when the session ends (code is Fenced) or the term does (code is Unavailable). Namespace.mu guards
	// code and the fields below.
	done        chan struct{}
	code        fabric.Code
	lastRenewal fabric.Instant
	messages    []rights.Message
	newMessages chan struct{} // signals new messages; capacity 1
	stream      int           // number of the Events call that receives them
	overflow    bool          // messages were lost, so the stream must end
	lockWaits   int           // locks it waits for

	slots slots
}

// newSessionLocked returns the object for a session that is in the log.
func (n *Namespace) newSessionLocked(s namespace.Session) *Session {
	return &Session{n: n, lastRenewal: n.deps.Boot(), id: s.ID, epoch: s.Epoch, node: s.Node, readOnly: s.ReadOnly, secretHash: s.SecretHash,
		term: n.term, calls: make(chan struct{}, n.cfg.MaxCalls), done: make(chan struct{}),
		newMessages: make(chan struct{}, 1), slots: slots{running: map[uint16][]*slotCommand{}}}
}

func sessionName(id fabric.SessionID) string { return hex.EncodeToString(id[:6]) }

func (s *Session) suspendLocked() { s.stopLocked(fabric.Unavailable) }
func (s *Session) fenceLocked()   { s.stopLocked(fabric.Fenced) }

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

// leading waits until this node has taken over as leader. It returns Unavailable if it is not the leader or ctx ends.
func (n *Namespace) leading(ctx context.Context) (fabric.Term, context.Context, error) {
	for {
		n.mu.Lock()
		term, leaderCtx, ready := n.term, n.leaderCtx, n.ready
		n.mu.Unlock()
		if term != 0 {
			return term, leaderCtx, nil
		}
		if _, ours, _ := n.deps.Log.Leading(); !ours {
			return 0, nil, fabric.Unavailable
		}
		select {
		case <-ready:
		case <-ctx.Done():
			return 0, nil, fabric.Unavailable
		}
	}
}

// Open starts a session for a node, named by its certificate identity. The caller has checked the certificate and the
// access grant.
//
// If old.Epoch is not 0, old is the ticket of a dead process, and its session continues under a new epoch if it still
// exists. If the node has another live session, Open stops its renewals and waits for it to expire.
//
// It returns Unavailable if this node does not lead or the other session outlasts ctx, and Denied if old is not this
// node's.
func (n *Namespace) Open(ctx context.Context, node string, readOnly bool, old namespace.Ticket) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	return n.OpenSpeaking(ctx, node, fabric.Spoken().Max, readOnly, old)
}

// OpenSpeaking is Open for a node that runs another release. version is the highest cluster version that it supports.
func (n *Namespace) OpenSpeaking(ctx context.Context, node string, version uint32, readOnly bool, old namespace.Ticket) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	fail := func(err error) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
		return nil, namespace.Ticket{}, namespace.Info{}, rights.Lease{}, err
	}
	term, leaderCtx, err := n.leading(ctx)
	if err != nil {
		return fail(err)
	}
	if err := n.confirmTerm(ctx, term); err != nil {
		return fail(err)
	}
	info, ok := n.info()
	if !ok {
		return fail(&fabric.Error{Op: "open session", Code: fabric.Unavailable})
	}
	info.ReadOnly = info.ReadOnly || readOnly
	s, err := n.reopen(leaderCtx, term, node, version, readOnly, old)
	if err != nil {
		return fail(err)
	}
	if s != nil {
		old.Epoch = s.epoch
		return s, old, info, n.leaseOf(s), nil
	}
	// Only one at a time: a second would end the first one's session in the log without the table knowing.
	if _, busy := n.opening.LoadOrStore(node, nil); busy {
		return fail(fabric.Unavailable)
	}
	defer n.opening.Delete(node)
	if err := n.expireOthers(ctx, node); err != nil {
		return fail(err)
	}
	s, t, err := n.startSession(leaderCtx, term, node, version, readOnly)
	if err != nil {
		return fail(err)
	}
	return s, t, info, n.leaseOf(s), nil
}

// reopen continues the session of a dead process. It returns nil if there is none, or if its access has changed.
//
// A ticket from an earlier epoch gets the session unchanged. Either the reply to an earlier call was lost, and nobody
// has used the current epoch because a node saves its ticket first; or this call is late, and must not fence a process
// that is serving under its lease.
func (n *Namespace) reopen(leaderCtx context.Context, term fabric.Term, node string, version uint32, readOnly bool, old namespace.Ticket) (*Session, error) {
	n.mu.Lock()
	was := n.sessions[old.Session]
	n.mu.Unlock()
	switch {
	case old.Epoch == 0, was == nil, was.epoch < old.Epoch:
		return nil, nil
	case was.node != node || !was.matches(old):
		return nil, fabric.Denied
	case was.readOnly != readOnly:
		return nil, was.Close(leaderCtx)
	case was.epoch > old.Epoch:
		if _, err := was.Renew(leaderCtx, 0, nil); err != nil {
			return nil, n.checkTerm(term) // its renewals are refused, so it must expire first
		}
		return was, nil
	}
	// This ignores the caller's ctx, because once proposed its outcome must be known.
	res, err := n.propose(leaderCtx, &namespace.Reopen{ID: was.id, Epoch: was.epoch}, &namespace.Announce{Session: was.id, Version: version})
	if err != nil {
		return nil, err
	}
	if res[0].Code != fabric.OK {
		return nil, nil // it has expired meanwhile
	}
	e := rights.Reopened{Session: was.id, Epoch: was.epoch, Next: res[0].Epoch}
	n.view(func(v kv.View) { e.W = namespace.OwnedBy(v, was.id) })
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.term != term || n.sessions[was.id] != was {
		return nil, fabric.Unavailable
	}
	was.fenceLocked()
	s := n.newSessionLocked(namespace.Session{ID: was.id, Epoch: e.Next, Node: node, SecretHash: was.secretHash, ReadOnly: readOnly})
	n.sessions[s.id] = s
	delete(n.pending.expiring, s.id)
	n.stepLocked(e)
	return s, nil
}

func (s *Session) matches(t namespace.Ticket) bool {
	sum := sha256.Sum256(t.Secret[:])
	return subtle.ConstantTimeCompare(sum[:], s.secretHash[:]) == 1
}

// expireOthers stops the renewals of a node's sessions and waits until they have expired.
func (n *Namespace) expireOthers(ctx context.Context, node string) error {
	for {
		n.mu.Lock()
		var other *Session
		for _, s := range n.sessions { // any one: all must go
			if s.node == node {
				other = s
			}
		}
		if other != nil {
			n.stepLocked(rights.Retired{Session: other.id, Epoch: other.epoch})
		}
		full := len(n.sessions) >= n.cfg.MaxSessions
		n.mu.Unlock()
		switch {
		case other == nil && full:
			return &fabric.Error{Op: "open session", Code: fabric.Unavailable}
		case other == nil:
			return nil
		}
		select {
		case <-other.done:
			if other.err() == error(fabric.Unavailable) {
				return fabric.Unavailable // the term ended
			}
		case <-ctx.Done():
			return &fabric.Error{Op: "open session", Code: fabric.Unavailable}
		}
	}
}

// startSession logs a new session.
func (n *Namespace) startSession(leaderCtx context.Context, term fabric.Term, node string, version uint32, readOnly bool) (*Session, namespace.Ticket, error) {
	var t namespace.Ticket
	if _, err := io.ReadFull(n.deps.Rand, t.Session[:]); err != nil {
		return nil, t, &fabric.Error{Op: "open session", Code: fabric.Internal, Err: err}
	}
	if _, err := io.ReadFull(n.deps.Rand, t.Secret[:]); err != nil {
		return nil, t, &fabric.Error{Op: "open session", Code: fabric.Internal, Err: err}
	}
	hash := sha256.Sum256(t.Secret[:])
	res, err := n.propose(leaderCtx, &namespace.OpenSession{ID: t.Session, Node: node, SecretHash: hash, ReadOnly: readOnly},
		&namespace.Announce{Session: t.Session, Version: version})
	if err != nil {
		return nil, t, err
	}
	if res[0].Code != fabric.OK {
		return nil, t, &fabric.Error{Op: "open session", Code: res[0].Code}
	}
	t.Epoch = res[0].Epoch
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.term != term {
		return nil, t, fabric.Unavailable
	}
	n.stepLocked(rights.Opened{Session: t.Session, Epoch: t.Epoch})
	s := n.newSessionLocked(namespace.Session{ID: t.Session, Epoch: t.Epoch, Node: node, SecretHash: hash, ReadOnly: readOnly})
	n.sessions[s.id] = s
	return s, t, nil
}

func (n *Namespace) leaseOf(s *Session) rights.Lease {
	return rights.Lease{Epoch: s.epoch, Term: s.term, Length: n.cfg.Rights.Lease, Wall: fabric.Time(n.deps.Wall().UnixNano())}
}

// Resume returns a ticket's session to a node that reconnects, possibly after a leader change. It returns Fenced if the
// session has ended, and Denied if the ticket is not node's.
func (n *Namespace) Resume(ctx context.Context, node string, t namespace.Ticket) (*Session, error) {
	if _, _, err := n.leading(ctx); err != nil {
		return nil, err
	}
	n.mu.Lock()
	s := n.sessions[t.Session]
	leads := n.term != 0
	n.mu.Unlock()
	switch {
	case !leads:
		return nil, fabric.Unavailable
	case s == nil || s.epoch != t.Epoch:
		return nil, fabric.Fenced
	case s.node != node || !s.matches(t):
		return nil, fabric.Denied
	}
	return s, nil
}

// Renew implements spoke.Hub.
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
	n.stepLocked(rights.Renewed{Session: s.id, Epoch: s.epoch, Dropped: dropped, Open: open})
	e := n.lease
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
	leaderCtx, code := s.n.leaderCtx, s.code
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
	s.n.removeSession(s.id, s.epoch)
	return nil
}

// sendLocked queues a message for the event stream. If the queue is long it drops notices, to leave room for recalls.
func (s *Session) sendLocked(m rights.Message) {
	if _, large := m.(*rights.BlobRequest); large && len(s.messages) >= maxBlobRequests {
		return
	}
	if _, notice := m.(*rights.Waiting); notice && len(s.messages) >= s.n.cfg.MaxMessages/2 {
		return
	}
	if len(s.messages) >= s.n.cfg.MaxMessages {
		s.overflow, s.messages = true, nil
	}
	s.messages = append(s.messages, m)
	select {
	case s.newMessages <- struct{}{}:
	default:
	}
}

// Events implements spoke.Hub. A new call ends the previous one.
func (s *Session) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		number, err := s.openStream()
		if err != nil {
			yield(nil, err)
			return
		}
		for {
			batch, err := s.takeMessages(number)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, m := range batch {
				if !yield(m, nil) {
					return
				}
			}
			select {
			case <-s.newMessages:
			case <-s.done:
				yield(nil, s.err())
				return
			case <-ctx.Done():
				yield(nil, fabric.Canceled)
				return
			}
		}
	}
}

// openStream starts a new event stream with the unacknowledged recalls.
func (s *Session) openStream() (int, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return 0, s.code
	}
	s.stream++
	s.messages, s.overflow = nil, false
	s.n.stepLocked(rights.Reconnected{Session: s.id, Epoch: s.epoch})
	s.n.renotifyLocked(s.id)
	select {
	case s.newMessages <- struct{}{}: // wakes an older stream so that it ends
	default:
	}
	return s.stream, nil
}

// takeMessages returns the queued messages, or an error if stream number has been replaced or has overflowed.
func (s *Session) takeMessages(number int) ([]rights.Message, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if number != s.stream {
		select {
		case s.newMessages <- struct{}{}: // the signal may have been meant for the newer stream
		default:
		}
		return nil, fabric.Unavailable
	}
	if s.overflow {
		return nil, fabric.Unavailable
	}
	m := s.messages
	s.messages = nil
	return m, nil
}
