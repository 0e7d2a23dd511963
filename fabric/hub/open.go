package hub

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"io"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// leading waits until this node has taken over as leader. It returns Unavailable if it is not the leader or ctx ends.
func (n *Namespace) leading(ctx context.Context) (fabric.Term, context.Context, error) {
	for {
		n.mu.Lock()
		term := n.term
		leaderCtx := n.leaderCtx
		ready := n.ready
		n.mu.Unlock()
		if term != 0 {
			return term, leaderCtx, nil
		}
		_, ours, changed := n.deps.Log.Leading()
		if !ours {
			return 0, nil, fabric.Unavailable
		}
		select {
		case <-ready:
		case <-changed: // the term may end before this node has taken over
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
func (n *Namespace) Open(
	ctx context.Context, node string, readOnly bool, old namespace.Ticket,
) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	return n.OpenSpeaking(ctx, node, fabric.Spoken().Max, readOnly, old)
}

// OpenSpeaking is Open for a node that runs another release. version is the highest cluster version that it supports.
func (n *Namespace) OpenSpeaking(
	ctx context.Context, node string, version uint32, readOnly bool, old namespace.Ticket,
) (*Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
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
func (n *Namespace) reopen(
	leaderCtx context.Context, term fabric.Term, node string, version uint32, readOnly bool, old namespace.Ticket,
) (*Session, error) {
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
	n.keepLocks(was.id)
	// This ignores the caller's ctx, because once proposed its outcome must be known.
	res, err := n.propose(leaderCtx, &namespace.Reopen{ID: was.id, Epoch: was.epoch},
		&namespace.Announce{Session: was.id, Version: version})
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
	s := n.newSessionLocked(namespace.Session{
		ID: was.id, Epoch: e.Next, Node: node, SecretHash: was.secretHash, ReadOnly: readOnly, Version: version,
	})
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
func (n *Namespace) startSession(
	leaderCtx context.Context, term fabric.Term, node string, version uint32, readOnly bool,
) (*Session, namespace.Ticket, error) {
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
	s := n.newSessionLocked(namespace.Session{
		ID: t.Session, Epoch: t.Epoch, Node: node, SecretHash: hash, ReadOnly: readOnly, Version: version,
	})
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
