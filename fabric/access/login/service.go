package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/spokefs/spokefs/fabric"
)

// TokenPrefix begins every API token, and lets secret scanners recognize one.
const TokenPrefix = "spokefs-api-v1."

const (
	cacheTime  = 5 * time.Minute // how long the hub's approval of a secret is used
	maxCached  = 16384
	hubTimeout = 15 * time.Second
	watchEvery = time.Second // how often open sessions are checked
)

// ErrEnded is why a session's context ends when its user or credential has been changed or removed.
var ErrEnded = errors.New("the user or the credential was changed or removed")

// Request is a claim to be a user.
type Request struct {
	User   string `json:"user"`   // may be empty if Secret is a token
	Secret string `json:"secret"` // a password or an API token
	From   string `json:"from"`   // the client's host:port
}

// IsToken reports whether the secret is an API token.
func (r Request) IsToken() bool { return strings.HasPrefix(r.Secret, TokenPrefix) }

// Approval is the hub's answer to a true claim.
type Approval struct {
	User       string    `json:"user"`
	Credential string    `json:"credential"`       // as in User.Credentials
	Expires    time.Time `json:"expires,omitzero"` // of the credential
}

// Hub is what a Service needs from the hub. It must be safe for concurrent use.
type Hub interface {
	// Users returns the users that the hub last announced, by name. It must be cheap, and the map must never change.
	Users() map[string]*User
	// Refresh brings Users up to date.
	Refresh(ctx context.Context) error
	// Check returns a *Refusal for a false claim.
	Check(ctx context.Context, r Request) (Approval, error)
}

// Session is a user who has signed in.
type Session struct{ *User }

// Service signs users in at one node. It is safe for concurrent use.
type Service struct {
	hub      Hub
	log      *slog.Logger
	now      func() time.Time
	limits   *Limits
	cacheKey string // keys the digests in cache
	asking   singleflight.Group

	mu    sync.Mutex // guards cache
	cache map[string]cached
}

type cached struct {
	Approval
	until time.Time
}

// New returns a node's service.
func New(hub Hub, now func() time.Time, log *slog.Logger) *Service {
	return &Service{hub: hub, log: log, now: now, limits: NewLimits(), cacheKey: rand.Text(), cache: map[string]cached{}}
}

// Users returns the active users that have a uid, by name. The caller must not modify the map.
func (s *Service) Users() map[string]*User {
	all, now := s.hub.Users(), s.now()
	for _, u := range all {
		if expired(u.Expires, now) {
			all = maps.Clone(all)
			maps.DeleteFunc(all, func(_ string, u *User) bool { return expired(u.Expires, now) })
			break
		}
	}
	return all
}

// approved returns the user of an approval, or nil if the hub does not announce the user and the credential.
func (s *Service) approved(a Approval) *User {
	u, now := s.hub.Users()[a.User], s.now()
	if u == nil || expired(u.Expires, now) || expired(a.Expires, now) || !slices.Contains(u.Credentials, a.Credential) {
		return nil
	}
	return u
}

// session returns the session of an approval, or nil if that does not hold.
func (s *Service) session(a Approval) *Session {
	u := s.approved(a)
	if u == nil {
		return nil
	}
	own := *u
	own.signedIn = func() bool {
		now := s.approved(a)
		return now != nil && now.SameRights(u)
	}
	return &Session{&own}
}

// WithKey returns the session of a user who has the SSH key with that SHA-256 fingerprint. The caller must check that the
// client has the private key. Clients offer one key after another, so a wrong one is not counted as a failure.
func (s *Service) WithKey(user, fingerprint string) (*Session, error) {
	if session := s.session(Approval{User: user, Credential: fingerprint}); session != nil {
		return session, nil
	}
	return nil, &Refusal{Reason: "the key is unknown, or the user is unknown, disabled or has no uid"}
}

// WithSecret signs a user in with a password or an API token, and logs a failure. It returns a *Refusal, or Unavailable
// if the hub does not answer.
func (s *Service) WithSecret(ctx context.Context, protocol string, r Request) (*Session, error) {
	if len(r.User) > MaxName || len(r.Secret) > MaxSecret || r.Secret == "" {
		return nil, &Refusal{Reason: "the name or the secret is empty or too long"}
	}
	key := s.digest(r)
	if session, err := s.recall(key, r); session != nil || err != nil {
		return session, err
	}
	// A client's parallel requests share one question, so that they do not use up its allowance of failures.
	answer := s.asking.DoChan(key, func() (any, error) { return s.ask(context.WithoutCancel(ctx), protocol, key, r) })
	select {
	case a := <-answer:
		return a.Val.(*Session), a.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// digest returns a request's key in the cache. It includes the client's network, so that the cache cannot be used to
// test passwords from elsewhere.
func (s *Service) digest(r Request) string {
	mac := hmac.New(sha256.New, []byte(s.cacheKey))
	fmt.Fprintf(mac, "%q %q %q", r.User, r.Secret, addressKey(r.From))
	return string(mac.Sum(nil))
}

// recall returns the session of a cached approval, or nil. An address with too many failures learns nothing about
// passwords from the cache.
func (s *Service) recall(key string, r Request) (*Session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if !r.IsToken() {
		if wait := s.limits.perAddress.Wait(addressKey(r.From), now); wait > 0 {
			return nil, tooManyFailures(wait)
		}
	}
	if c, ok := s.cache[key]; ok && now.Before(c.until) {
		return s.session(c.Approval), nil
	}
	return nil, nil
}

func (s *Service) remember(key string, a Approval) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cache) >= maxCached {
		clear(s.cache)
	}
	s.cache[key] = cached{a, s.now().Add(cacheTime)}
}

// ask has the hub check a request.
func (s *Service) ask(ctx context.Context, protocol, key string, r Request) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, hubTimeout)
	defer cancel()
	var a Approval
	err := s.limits.Attempt(ctx, "", r, s.now(), func() (err error) {
		a, err = s.hub.Check(ctx, r)
		return err
	})
	if err == nil && s.session(a) == nil { // the credential is newer than the last announcement
		err = s.hub.Refresh(ctx)
	}
	if err == nil {
		if session := s.session(a); session != nil {
			s.remember(key, a)
			return session, nil
		}
		err = &Refusal{Reason: ErrEnded.Error()}
	}
	if _, refused := errors.AsType[*Refusal](err); !refused {
		err = &fabric.Error{Op: "ask the hub", Code: fabric.Unavailable, Err: errors.New(err.Error())}
	}
	if s.hub.Users()[r.User] == nil {
		r.User = "" // it may be a password that was typed in the wrong place
	}
	if RetryAfter(err) == 0 { // or a client could fill the log
		s.log.Warn("a sign-in has failed", "protocol", protocol, "user", r.User, "from", r.From, "err", err)
	}
	return nil, err
}

// Watch returns a context that also ends, with the cause ErrEnded, once the session's user is disabled or removed, has
// other IDs or portals, or has lost the credential. The caller must call stop.
func (s *Service) Watch(ctx context.Context, session *Session) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		tick := time.NewTicker(watchEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if !session.signedIn() {
				cancel(ErrEnded)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
