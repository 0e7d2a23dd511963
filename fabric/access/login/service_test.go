package login

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
)

// fakeHub knows alice, whose password is "right".
type fakeHub struct {
	users  atomic.Pointer[map[string]*User]
	checks atomic.Int32
	down   atomic.Bool
}

func newService() (*Service, *fakeHub) {
	h := &fakeHub{}
	h.announce(User{UID: 1, Credentials: []string{"password", "SHA256:key"}})
	return New(h, time.Now, slog.New(slog.DiscardHandler)), h
}

func (h *fakeHub) announce(u User) {
	u.Name = "alice"
	h.users.Store(&map[string]*User{u.Name: &u})
}

func (h *fakeHub) Users() map[string]*User       { return *h.users.Load() }
func (h *fakeHub) Refresh(context.Context) error { return nil }

func (h *fakeHub) Check(_ context.Context, r Request) (Approval, error) {
	h.checks.Add(1)
	time.Sleep(150 * time.Millisecond)
	switch {
	case h.down.Load():
		return Approval{}, fabric.Unavailable
	case r.User != "alice" || r.Secret != "right":
		return Approval{}, &Refusal{Reason: "wrong"}
	}
	return Approval{User: "alice", Credential: "password"}, nil
}

func try(s *Service, secret string, host int) error {
	_, err := s.WithSecret(context.Background(), "http", Request{User: "alice", Secret: secret, From: fmt.Sprintf("192.0.2.%d:1", host)})
	return err
}

func TestTheHubIsAskedOnceForManyRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hub := newService()
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				if err := errors.Join(try(s, "right", 1), try(s, "right", 1)); err != nil {
					t.Error(err)
				}
			})
		}
		if all.Wait(); hub.checks.Load() != 1 {
			t.Errorf("the hub was asked %d times", hub.checks.Load())
		}
		hub.down.Store(true)
		time.Sleep(cacheTime)
		for range 30 { // an outage is not the client's failure
			if err := try(s, "right", 1); fabric.CodeOf(err) != fabric.Unavailable {
				t.Fatalf("without the hub, once the approval is old: %v", err)
			}
		}
	})
}

func TestAChangedPasswordLeavesTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hub := newService()
		if err := try(s, "right", 1); err != nil {
			t.Fatal(err)
		}
		hub.announce(User{UID: 1, Credentials: []string{"another"}})
		if err := try(s, "right", 1); !errors.Is(err, fabric.Denied) {
			t.Errorf("got %v", err)
		}
	})
}

func TestFailuresAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hub := newService()
		if err := try(s, "right", 1); err != nil {
			t.Fatal(err)
		}
		for host := 1; host <= 2; host++ {
			for i := range 10 {
				if err := try(s, fmt.Sprint(i), host); err == nil || RetryAfter(err) > 0 {
					t.Fatalf("failure %d of host %d: %v", i, host, err)
				}
			}
		}
		if err := try(s, "right", 1); RetryAfter(err) == 0 {
			t.Errorf("a limited address can test passwords against the cache: %v", err)
		}
		if err := try(s, "guess", 3); RetryAfter(err) == 0 || hub.checks.Load() != 21 {
			t.Errorf("the user's limit: %v after %d checks", err, hub.checks.Load())
		}
		if _, err := s.WithKey("alice", "SHA256:key"); err != nil {
			t.Errorf("guesses lock the key out: %v", err)
		}
		time.Sleep(30 * time.Second)
		if err := try(s, "right", 3); err != nil {
			t.Error(err)
		}
	})
}

func TestASpokeCannotEscapeTheHubsLimitByInventingAddresses(t *testing.T) {
	limits, now, checked := NewLimits(), time.Now(), 0
	for i := range 1000 {
		limits.Attempt(t.Context(), "west", Request{User: fmt.Sprint(i), From: fmt.Sprint(i)}, now, func() error {
			checked++
			return &Refusal{}
		})
	}
	if err := limits.Attempt(t.Context(), "east", Request{User: "0"}, now, func() error { return nil }); checked != 200 || err != nil {
		t.Errorf("%d guesses were checked, and another spoke gets %v", checked, err)
	}
}

func TestSessionsEndWithTheirRights(t *testing.T) {
	key := []string{"SHA256:key"}
	for name, c := range map[string]struct {
		now  User
		ends bool
	}{
		"password removed": {User{UID: 1, Credentials: key}, false},
		"key removed":      {User{UID: 1, Credentials: []string{"password"}}, true},
		"other uid":        {User{UID: 2, Credentials: key}, true},
		"fewer portals":    {User{UID: 1, Credentials: key, Portals: []string{"one"}}, true},
		"expired":          {User{UID: 1, Credentials: key, Expires: time.Unix(1, 0)}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, hub := newService()
			session, err := s.WithKey("alice", key[0])
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := s.Watch(t.Context(), session)
			defer stop()
			hub.announce(c.now)
			if time.Sleep(2 * watchEvery); (context.Cause(ctx) == ErrEnded) != c.ends {
				t.Errorf("%s: %v", name, context.Cause(ctx))
			}
		})
	}
}

func TestCred(t *testing.T) {
	for _, c := range []struct {
		user   User
		policy fabric.Policy
		want   fabric.Cred
	}{
		{User{UID: 5, GIDs: []uint32{6, 7}}, fabric.Policy{}, fabric.Cred{UID: 5, GID: 6, Groups: []uint32{7}}},
		{User{UID: 5, GIDs: []uint32{0, 0}}, fabric.Policy{}, fabric.Cred{UID: 5, GID: squash.Nobody, Groups: []uint32{squash.Nobody}}},
		{User{UID: 5}, fabric.Policy{}, fabric.Cred{UID: 5, GID: squash.Nobody}},
		{User{GIDs: []uint32{0, 7}}, fabric.Policy{}, fabric.Cred{UID: squash.Nobody, GID: squash.Nobody}},
		{User{}, fabric.Policy{SquashUID: 3, SquashGID: 4}, fabric.Cred{UID: 3, GID: 4}},
		{User{UID: squash.Nobody}, fabric.Policy{SquashUID: 3, SquashGID: 4}, fabric.Cred{UID: 3, GID: 4}},
		{User{}, fabric.Policy{NoRootSquash: true}, fabric.Cred{GID: squash.Nobody}},
	} {
		if got := c.user.Cred(c.policy); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v in %+v: got %+v", c.user, c.policy, got)
		}
	}
}
