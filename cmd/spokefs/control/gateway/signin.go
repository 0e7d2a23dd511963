package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/keylimit"
)

// quorumPatience is how long a route that works without a quorum waits for one.
const quorumPatience = 2 * time.Second

const signInAction = "session.create"

func unauthorized(reason string) *Refusal {
	return &Refusal{Status: http.StatusUnauthorized, Reason: reason}
}

func tooManyFailures(wait time.Duration) *Refusal {
	reason := fmt.Sprintf("too many failed sign-ins; try again in %v", wait.Truncate(time.Second)+time.Second)
	return &Refusal{Status: http.StatusTooManyRequests, Reason: reason, RetryAfter: wait}
}

// Authenticate returns the bearer of a request's token, and records a refusal. withoutQuorum is as in Rule. A valid
// token passes even from an address with too many failures, which may be shared, and lifts the request's read deadline.
func (g *Gateway) Authenticate(w http.ResponseWriter, r *http.Request, withoutQuorum bool) (Caller, error) {
	caller, network, now := Caller{From: r.RemoteAddr}, keylimit.Network(r.RemoteAddr), g.deps.Now()
	refuse := func(refusal *Refusal) (Caller, error) {
		return Caller{}, g.refuse(caller, admin.AuditEntry{Action: routeOf(r)}, refusal)
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return refuse(unauthorized("the request has no bearer token"))
	}
	var identity admin.Identity
	var ok bool
	var err error
	identify := func() (failed bool) {
		err = g.sync(r.Context(), withoutQuorum)
		identity, ok = g.deps.Hub.Identify(token)
		return err == nil && !ok
	}
	if _, known := g.deps.Hub.Identify(token); known {
		http.NewResponseController(w).SetReadDeadline(time.Time{}) // before the wait for a leader, which may outlast it
		identify()
	} else { // it may be new, but finding out costs a round of consensus
		wait, canceled := g.perAddress.Attempt(r.Context(), network, now, identify)
		if wait > 0 {
			return refuse(tooManyFailures(wait))
		}
		err = cmp.Or(canceled, err)
	}
	switch {
	case err != nil:
		return Caller{}, &fabric.Error{Op: "check the token", Code: fabric.Unavailable, Err: err}
	case !ok:
		return refuse(unauthorized("the token is unknown, expired or removed, or its user is disabled; sign in again"))
	}
	http.NewResponseController(w).SetReadDeadline(time.Time{})
	caller.Identity, caller.secret = identity, token
	return caller, nil
}

// sync makes a removed token or role take effect at this node at once.
func (g *Gateway) sync(ctx context.Context, optional bool) error {
	if !optional {
		return g.deps.Hub.Sync(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, quorumPatience)
	defer cancel()
	g.deps.Hub.Sync(ctx)
	return nil
}

// attempt makes one try to prove an identity. It counts against the limiter if it ends with Denied.
func (g *Gateway) attempt(ctx context.Context, limiter *keylimit.Limiter, key string, try func() error) (err error) {
	wait, canceled := limiter.Attempt(ctx, key, g.deps.Now(), func() (failed bool) {
		err = try()
		return errors.Is(err, fabric.Denied)
	})
	if wait > 0 {
		return tooManyFailures(wait)
	}
	if !errors.Is(err, fabric.Denied) {
		return cmp.Or(canceled, err)
	}
	if _, ok := errors.AsType[*Refusal](err); ok {
		return err
	}
	return unauthorized(err.Error())
}

func (g *Gateway) checkPassword(ctx context.Context, from, user, password string) error {
	return g.attempt(ctx, &g.perAddress, keylimit.Network(from), func() error {
		return g.attempt(ctx, &g.perLogin, user[:min(len(user), system.MaxName+1)], func() error {
			return g.deps.Hub.CheckPassword(ctx, user, password)
		})
	})
}

// SignInWithPassword opens a session.
func (g *Gateway) SignInWithPassword(ctx context.Context, from, user, password string, ttl time.Duration) (admin.APIToken, error) {
	err := g.checkPassword(ctx, from, user, password)
	if !g.deps.Hub.HasUser(user) {
		user = "" // it may be a password that was typed in the wrong place
	}
	return g.openSession(ctx, Caller{User: user, From: from}, "password", nil, ttl, err)
}

// SignInWithOIDC opens a session for the name and the groups that verify returns. verify returns Denied for a bad token.
func (g *Gateway) SignInWithOIDC(
	ctx context.Context, from string, ttl time.Duration, verify func() (name string, groups []string, err error),
) (admin.APIToken, error) {
	caller := Caller{From: from}
	var groups []string
	err := g.attempt(ctx, &g.perAddress, keylimit.Network(from), func() error {
		name, claimed, err := verify()
		if err == nil {
			caller.User, groups, err = g.deps.Hub.ResolveOIDC(ctx, name, claimed)
		}
		return err
	})
	return g.openSession(ctx, caller, "oidc", groups, ttl, err)
}

// SignInWithLink opens a session for the user of a one-time link, which redeem uses up. A link without a user is for
// admin.FirstAdmin.
func (g *Gateway) SignInWithLink(
	ctx context.Context, from string, ttl time.Duration, redeem func() (link console.Holder, ok bool),
) (admin.APIToken, error) {
	caller := Caller{From: from}
	err := g.attempt(ctx, &g.perAddress, keylimit.Network(from), func() error {
		if err := g.deps.Hub.Sync(ctx); err != nil { // first, so that a hub without a leader does not use up the link
			return err
		}
		link, ok := redeem()
		if !ok {
			return unauthorized("the link was used before, has expired, or is for another hub node; 'spokefs console' prints a new one")
		}
		caller.User, caller.Invited = cmp.Or(link.User, admin.FirstAdmin), link.Invited
		if g.deps.Hub.UserTenant(caller.User) != link.Tenant {
			return unauthorized("the user " + caller.User +
				" belongs to another tenant than the link; make one with 'spokefs console --user NAME'")
		}
		if link.Token != "" {
			err := g.deps.Hub.UseLink(ctx, caller.User, link.Token)
			if errors.Is(err, fabric.NotExist) {
				return unauthorized("the link has ended with its user, its token or a change of the password")
			}
			return err
		}
		if g.deps.Hub.HasUser(admin.FirstAdmin) {
			return nil
		}
		// The first user raises the cluster version, so it is created only when somebody wants it.
		first := admin.User{Name: admin.FirstAdmin, Roles: system.Roles{{Role: system.Admin}}}
		return g.Client(Caller{User: "local:sign-in-link", From: from, local: true}, "").SetUser(ctx, first)
	})
	return g.openSession(ctx, caller, "link", nil, ttl, err)
}

// openSession audits a sign-in, and opens its session unless the proof of identity has failed.
func (g *Gateway) openSession(
	ctx context.Context, caller Caller, method string, groups []string, ttl time.Duration, failed error,
) (t admin.APIToken, err error) {
	e := admin.AuditEntry{Action: signInAction}
	e.Details, _ = json.Marshal(map[string]string{"method": method})
	if refusal, ok := errors.AsType[*Refusal](failed); ok {
		return t, g.refuse(caller, e, refusal)
	}
	if failed != nil {
		return t, failed
	}
	err = g.Audited(caller, &e, func() (err error) {
		if caller.Invited {
			t, err = g.deps.Hub.OpenInvitedSession(ctx, caller.User, ttl)
		} else {
			t, err = g.deps.Hub.OpenSession(ctx, caller.User, groups, ttl)
		}
		e.Token = t.Name
		return err
	})
	return t, err
}
