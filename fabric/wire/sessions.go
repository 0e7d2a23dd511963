package wire

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"

	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// The server caches the sessions of its callers, so that a call needs no look into the state.

type sessionKey struct {
	id    fabric.SessionID
	epoch uint64
}

// cachedSession is a session that Deps returned for a peer, namespace and secret.
type cachedSession struct {
	key     sessionKey
	peer    identity.Peer
	ns      string
	secret  [32]byte // hash
	session Session
	blobs   transfer.Blobs // set instead of a session at a node that does not lead
	out     *sendOrder
}

// ticketOf reads whose session a call belongs to from its metadata.
func ticketOf(ctx context.Context) (t namespace.Ticket, ns string, err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	ticket, names := md.Get(ticketKey), md.Get(namespaceKey)
	if len(ticket) != 1 || len(names) != 1 {
		return t, "", &fabric.Error{Op: "session", Code: fabric.Denied, Err: errors.New("no ticket")}
	}
	t, err = namespace.DecodeTicket([]byte(ticket[0]))
	return t, names[0], err
}

// replica serves a content call at a node that does not lead. why is the session's error, which names the leader if it
// is known.
func (s *Server) replica(ctx context.Context, p identity.Peer, why error) (*cachedSession, error) {
	t, ns, err := ticketOf(ctx)
	if err != nil {
		return nil, err
	}
	b, err := s.deps.Content(ctx, p, ns, t)
	if errors.Is(err, fabric.Unavailable) {
		return nil, why
	}
	if err != nil {
		return nil, err
	}
	k := s.newCachedSession(p, ns, t, nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.followed[k.key]; earlier != nil {
		k.out = earlier.out
	} else {
		s.cacheLocked(s.followed, &cachedSession{key: k.key, out: k.out})
	}
	k.blobs = b
	return k, nil
}

// session returns the session of the ticket in a call's metadata. With anew, it bypasses the cache.
func (s *Server) session(ctx context.Context, p identity.Peer, anew bool) (*cachedSession, error) {
	t, ns, err := ticketOf(ctx)
	if err != nil {
		return nil, err
	}
	want := s.newCachedSession(p, ns, t, nil)
	s.mu.Lock()
	k := s.known[want.key]
	s.mu.Unlock()
	if k != nil {
		if k.peer != p || k.ns != want.ns || subtle.ConstantTimeCompare(k.secret[:], want.secret[:]) != 1 {
			return nil, &fabric.Error{Op: "session", Code: fabric.Denied, Err: errors.New("not the caller's session")}
		}
		if !anew {
			return k, nil
		}
		want.out = k.out
	}
	if want.session, err = s.deps.Resume(ctx, p, want.ns, t); err != nil {
		if k != nil {
			s.forget(k.key)
		}
		return nil, err
	}
	s.remember(want)
	return want, nil
}

func (s *Server) newCachedSession(p identity.Peer, ns string, t namespace.Ticket, session Session) *cachedSession {
	return &cachedSession{key: sessionKey{t.Session, t.Epoch}, peer: p, ns: ns, secret: sha256.Sum256(t.Secret[:]),
		session: session, out: &sendOrder{}}
}

// remember caches a session of which this node is the leader.
func (s *Server) remember(k *cachedSession) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cacheLocked(s.known, k)
}

// cacheLocked adds a session to a cache, and evicts an arbitrary one if that is full.
func (s *Server) cacheLocked(cache map[sessionKey]*cachedSession, k *cachedSession) {
	if cache[k.key] == nil && len(cache) >= s.cfg.MaxSessions {
		for other := range cache { // any one
			delete(cache, other)
			break
		}
	}
	cache[k.key] = k
}

func (s *Server) forget(key sessionKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.known, key)
}

// forgetIfEnded drops a session from the cache after an error that shows that it or its term has ended.
func (s *Server) forgetIfEnded(ctx context.Context, err error) {
	if err == nil || isBusy(err) {
		return
	}
	c := callerOf(ctx)
	if c.session == nil {
		return
	}
	if errors.Is(err, fabric.Unavailable) || errors.Is(err, fabric.Fenced) ||
		errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrDenied) {
		s.forget(c.key)
	}
}
