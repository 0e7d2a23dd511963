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

// Session is one node's session in one term of this leader. Its methods are those of spoke.Hub;
// calls may overlap. After a change of term it answers Unavailable: Resume gives the next one.
type Session struct {
	n        *Namespace
	id       fabric.SessionID
	epoch    uint64
	node     string
	readOnly bool
	secret   [32]byte // hash
	term     fabric.Term
	calls    chan struct{} // one per call in progress

	// done is closed when the session or the term ended; code then says which: Fenced or
	// Unavailable. Namespace.mu guards code and what follows.
	done     chan struct{}
	code     fabric.Code
	heard    fabric.Instant // the last renewal
	messages []rights.Message
	ring     chan struct{} // there are messages; room for one
	stream   int           // number of the Events call that gets them
	overflow bool          // messages were lost: the stream must end
	waits    int           // locks it waits for

	slots slots
}

// newSession is for a session that the log knows; mu is held.
func (n *Namespace) newSession(s namespace.Session) *Session {
	return &Session{n: n, heard: n.deps.Boot(), id: s.ID, epoch: s.Epoch, node: s.Node, readOnly: s.ReadOnly, secret: s.SecretHash,
		term: n.term, calls: make(chan struct{}, n.cfg.MaxCalls), done: make(chan struct{}),
		ring: make(chan struct{}, 1), slots: slots{running: map[uint16][]*turn{}}}
}

func sessionName(id fabric.SessionID) string { return hex.EncodeToString(id[:6]) }

// lose and end close the session object; mu is held.
func (s *Session) lose() { s.stop(fabric.Unavailable) }
func (s *Session) end()  { s.stop(fabric.Fenced) }

func (s *Session) stop(code fabric.Code) {
	if s.code == fabric.OK {
		s.code = code
		close(s.done)
	}
}

// over is why the session cannot be used, or nil.
func (s *Session) over() error {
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
		return nil, s.over()
	default:
	}
	select {
	case s.calls <- struct{}{}:
		return func() { <-s.calls }, nil
	case <-s.done:
		return nil, s.over()
	case <-ctx.Done():
		return nil, fabric.Canceled
	}
}

// leading waits until this node leads, for as long as ctx allows.
func (n *Namespace) leading(ctx context.Context) (fabric.Term, context.Context, error) {
	for {
		n.mu.Lock()
		term, reign, ready := n.term, n.reign, n.ready
		n.mu.Unlock()
		if term != 0 {
			return term, reign, nil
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

// Open starts a session of a node, whose name is its certificate identity: the caller has checked
// it and the grant. old, if its Epoch is not 0, is the ticket of a process that is gone: its session
// goes on under a new epoch, if it is still there. Another live session of the same node makes
// Open wait until it has expired, and stops its renewals. Unavailable: not the leader, or the
// other one still lives at the end of ctx; Denied: old is not this node's.
func (n *Namespace) Open(ctx context.Context, node string, readOnly bool, old namespace.Ticket) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	return n.OpenSpeaking(ctx, node, fabric.Spoken().Max, readOnly, old)
}

// OpenSpeaking is Open for a node that runs another program: version is the highest that it speaks.
func (n *Namespace) OpenSpeaking(ctx context.Context, node string, version uint32, readOnly bool, old namespace.Ticket) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	fail := func(err error) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
		return nil, namespace.Ticket{}, namespace.Info{}, rights.Lease{}, err
	}
	term, reign, err := n.leading(ctx)
	if err != nil {
		return fail(err)
	}
	if err := n.fresh(ctx, term); err != nil {
		return fail(err)
	}
	info, ok := n.info()
	if !ok {
		return fail(&fabric.Error{Op: "open session", Code: fabric.Unavailable})
	}
	info.ReadOnly = info.ReadOnly || readOnly
	s, err := n.reopen(reign, term, node, version, readOnly, old)
	if err != nil {
		return fail(err)
	}
	if s != nil {
		old.Epoch = s.epoch
		return s, old, info, n.leaseOf(s), nil
	}
	// One at a time: of two, the later would end the other's session in the log, unknown to the table.
	if _, busy := n.opening.LoadOrStore(node, nil); busy {
		return fail(fabric.Unavailable)
	}
	defer n.opening.Delete(node)
	if err := n.outlive(ctx, node); err != nil {
		return fail(err)
	}
	s, t, err := n.start(reign, term, node, version, readOnly)
	if err != nil {
		return fail(err)
	}
	return s, t, info, n.leaseOf(s), nil
}

// reopen goes on with the session of a process that is gone; nil if there is none, or it has other
// rights. A ticket of an epoch before the last gets the session as it is. Either the answer to an earlier call was
// lost, and nobody has used that epoch, since a node saves its ticket first; or this call comes late, and must not
// fence a process that serves under its lease.
func (n *Namespace) reopen(reign context.Context, term fabric.Term, node string, version uint32, readOnly bool, old namespace.Ticket) (*Session, error) {
	n.mu.Lock()
	was := n.sessions[old.Session]
	n.mu.Unlock()
	switch {
	case old.Epoch == 0, was == nil, was.epoch < old.Epoch:
		return nil, nil
	case was.node != node || !was.owns(old):
		return nil, fabric.Denied
	case was.readOnly != readOnly:
		return nil, was.Close(reign)
	case was.epoch > old.Epoch:
		if _, err := was.Renew(reign, 0, nil); err != nil {
			return nil, n.still(term) // it gets no lease any more, and has to be outlived
		}
		return was, nil
	}
	// Not under the caller's ctx: once proposed, its outcome must be known.
	res, err := n.own(reign, &namespace.Reopen{ID: was.id, Epoch: was.epoch}, &namespace.Announce{Session: was.id, Version: version})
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
	was.end()
	s := n.newSession(namespace.Session{ID: was.id, Epoch: e.Next, Node: node, SecretHash: was.secret, ReadOnly: readOnly})
	n.sessions[s.id] = s
	delete(n.chores.expiring, s.id)
	n.apply(e)
	return s, nil
}

func (s *Session) owns(t namespace.Ticket) bool {
	sum := sha256.Sum256(t.Secret[:])
	return subtle.ConstantTimeCompare(sum[:], s.secret[:]) == 1
}

// outlive waits until no session of node is left; those there are get no more renewals.
func (n *Namespace) outlive(ctx context.Context, node string) error {
	for {
		n.mu.Lock()
		var other *Session
		for _, s := range n.sessions { // any one: all must go
			if s.node == node {
				other = s
			}
		}
		if other != nil {
			n.apply(rights.Retired{Session: other.id, Epoch: other.epoch})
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
			if other.over() == error(fabric.Unavailable) {
				return fabric.Unavailable // the term ended
			}
		case <-ctx.Done():
			return &fabric.Error{Op: "open session", Code: fabric.Unavailable}
		}
	}
}

// start logs a new session.
func (n *Namespace) start(reign context.Context, term fabric.Term, node string, version uint32, readOnly bool) (*Session, namespace.Ticket, error) {
	var t namespace.Ticket
	if _, err := io.ReadFull(n.deps.Rand, t.Session[:]); err != nil {
		return nil, t, &fabric.Error{Op: "open session", Code: fabric.Internal, Err: err}
	}
	if _, err := io.ReadFull(n.deps.Rand, t.Secret[:]); err != nil {
		return nil, t, &fabric.Error{Op: "open session", Code: fabric.Internal, Err: err}
	}
	hash := sha256.Sum256(t.Secret[:])
	res, err := n.own(reign, &namespace.OpenSession{ID: t.Session, Node: node, SecretHash: hash, ReadOnly: readOnly},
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
	n.apply(rights.Opened{Session: t.Session, Epoch: t.Epoch})
	s := n.newSession(namespace.Session{ID: t.Session, Epoch: t.Epoch, Node: node, SecretHash: hash, ReadOnly: readOnly})
	n.sessions[s.id] = s
	return s, t, nil
}

func (n *Namespace) leaseOf(s *Session) rights.Lease {
	return rights.Lease{Epoch: s.epoch, Term: s.term, Length: n.cfg.Rights.Lease, Wall: fabric.Time(n.deps.Wall().UnixNano())}
}

// Resume returns the session of a ticket to a node that connects again, maybe after a change of
// leader. Fenced: it has ended; Denied: the ticket is not node's.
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
	case s.node != node || !s.owns(t):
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
	// Before the barrier, so that no expiry starts while the answer is in flight.
	s.heard = n.deps.Boot()
	n.apply(rights.Renewed{Session: s.id, Epoch: s.epoch, Dropped: dropped, Open: open})
	e := n.lease
	n.mu.Unlock()
	if e.Code != fabric.OK {
		return rights.Lease{}, e.Code
	}
	if err := n.fresh(ctx, s.term); err != nil {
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
		s.n.apply(rights.Released{Session: s.id, Epoch: s.epoch, Grant: g})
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
		s.n.apply(rights.Acked{Session: s.id, Epoch: s.epoch, Ack: a})
	}
	return nil
}

// StatFS implements spoke.Hub.
func (s *Session) StatFS(ctx context.Context, dir fabric.Ino) (u fabric.Usage, err error) {
	if err := s.n.fresh(ctx, s.term); err != nil {
		return u, err
	}
	s.n.view(func(v kv.View) { u = namespace.Usage(v, dir) })
	return u, nil
}

// Close implements spoke.Hub.
func (s *Session) Close(context.Context) error {
	s.n.mu.Lock()
	reign, code := s.n.reign, s.code
	s.n.mu.Unlock()
	switch code {
	case fabric.OK:
	case fabric.Fenced:
		return nil
	default:
		return code
	}
	if _, err := s.n.own(reign, &namespace.CloseSession{ID: s.id, Epoch: s.epoch}); err != nil {
		return err
	}
	s.n.ended(s.id, s.epoch)
	return nil
}

// send queues a message for the stream; mu is held. A notice is left out where there are many: a
// recall must not be lost for it.
func (s *Session) send(m rights.Message) {
	if _, large := m.(*rights.BlobRequest); large && len(s.messages) >= maxPleas {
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
	case s.ring <- struct{}{}:
	default:
	}
}

// Events implements spoke.Hub. A new call ends the one before it.
func (s *Session) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		number, err := s.connect()
		if err != nil {
			yield(nil, err)
			return
		}
		for {
			batch, err := s.take(number)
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
			case <-s.ring:
			case <-s.done:
				yield(nil, s.over())
				return
			case <-ctx.Done():
				yield(nil, fabric.Canceled)
				return
			}
		}
	}
}

// connect starts a stream with the recalls that were not acknowledged.
func (s *Session) connect() (int, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return 0, s.code
	}
	s.stream++
	s.messages, s.overflow = nil, false
	s.n.apply(rights.Reconnected{Session: s.id, Epoch: s.epoch})
	s.n.callAgain(s.id)
	select {
	case s.ring <- struct{}{}: // an older stream finds that it is over
	default:
	}
	return s.stream, nil
}

// take returns what waits for stream number.
func (s *Session) take(number int) ([]rights.Message, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if number != s.stream {
		select {
		case s.ring <- struct{}{}: // it may have been meant for the newer one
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
