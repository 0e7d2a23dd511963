package accounts

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/system"
)

// Authenticator checks passwords and tokens, and issues tokens. It stores only the hash of a token's secret.
type Authenticator struct {
	system *systemgroup.Group
	now    func() time.Time // for the limits, which need its monotonic reading

	signIns *login.Limits // of the clients of all spokes, including the colocated one
}

// NewAuthenticator returns an Authenticator that has seen no failed sign-in.
func NewAuthenticator(system *systemgroup.Group, now func() time.Time) Authenticator {
	return Authenticator{system: system, now: now, signIns: login.NewLimits()}
}

const maxAPITokenTTL = 366 * 24 * time.Hour

func hashAPIToken(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// issue gives a token its secret and its times, and stores it.
func (au *Authenticator) issue(ctx context.Context, t system.APIToken, ttl time.Duration) (admin.APIToken, error) {
	if ttl <= 0 || ttl > maxAPITokenTTL {
		return admin.APIToken{}, &fabric.Error{Op: "create token", Code: fabric.Invalid,
			Err: fmt.Errorf("ttl must be positive and at most 366 days, got %v", ttl)}
	}
	secret := login.TokenPrefix + base64.RawURLEncoding.EncodeToString(au.system.RandomBytes("API token", 32))
	t.Hash = hashAPIToken(secret)
	t.Created = au.system.Now()
	t.Expires = t.Created + fabric.Time(ttl)
	if _, err := au.system.Change(ctx, "create token", system.Command{CreateAPIToken: &t, For: admin.TenantOf(ctx)}); err != nil {
		return admin.APIToken{}, err
	}
	issued := describeToken(t)
	issued.Secret = secret
	return issued, nil
}

// Identify returns the bearer of an API token according to this node's replica. Call Sync first, or a token that was
// just removed may pass.
func (au *Authenticator) Identify(token string) (admin.Identity, bool) {
	v, done := au.system.Local()
	defer done()
	b, ok := system.Identify(v, hashAPIToken(token), au.system.Now())
	t := b.Token
	u, _ := system.GetUser(v, t.User)
	return admin.Identity{User: t.User, Token: t.Name, Roles: append(system.Roles{}, b.Roles...), Narrowed: len(t.Roles) > 0,
		Session: t.Session, Expires: adminop.TimeOf(t.Expires), Tenant: b.Tenant, TenantRole: b.TenantRole,
		Invited: t.Session && strings.HasPrefix(t.Name, invitedPrefix) && u.Password == "", HasSMBPassword: u.NTHash != ""}, ok
}

// CheckPassword returns Denied unless the user may sign in with that password. An unknown user takes as long as a wrong
// password and gets the same error.
func (au *Authenticator) CheckPassword(ctx context.Context, user, text string) error {
	v, done, err := au.system.Synced(ctx)
	if err != nil {
		return err
	}
	u, _ := system.GetUser(v, user)
	done()
	ok, err := password.Matches(ctx, u.Password, text)
	if err == nil && !(ok && u.Active(au.system.Now())) {
		return &fabric.Error{Op: "sign in", Code: fabric.Denied, Err: errors.New("wrong user name or password, or the user is disabled")}
	}
	return err
}

// OpenSession returns a token for a user who has proved their identity. oidcGroups come from ResolveOIDC.
func (au *Authenticator) OpenSession(ctx context.Context, user string, oidcGroups []string, ttl time.Duration) (admin.APIToken, error) {
	name := "session-" + hex.EncodeToString(au.system.RandomBytes("session name", 4))
	return au.issue(ctx, system.APIToken{User: user, Name: name, Groups: oidcGroups, Session: true}, ttl)
}

// invitedPrefix begins the names of the sessions of OpenInvitedSession. Only the hub names sessions.
const invitedPrefix = "invited-"

// OpenInvitedSession is OpenSession for a user who has come by a link that an admin has made.
func (au *Authenticator) OpenInvitedSession(ctx context.Context, user string, ttl time.Duration) (admin.APIToken, error) {
	name := invitedPrefix + hex.EncodeToString(au.system.RandomBytes("session name", 4))
	return au.issue(ctx, system.APIToken{User: user, Name: name, Session: true}, ttl)
}

// RecordLink stores a session that stands for a sign-in link, and returns its name. Nobody gets its secret. Like any
// session, it ends with its user or a change of the password.
func (au *Authenticator) RecordLink(ctx context.Context, user string, ttl time.Duration) (string, error) {
	name := "link-" + hex.EncodeToString(au.system.RandomBytes("link name", 8))
	_, err := au.issue(ctx, system.APIToken{User: user, Name: name, Session: true}, ttl)
	return name, err
}

// ResolveOIDC returns the user name of somebody whom the identity provider knows by that name, and those of the claimed
// groups that the hub knows. It also returns Denied, unless an active user has that OIDC name or there is such a group.
func (au *Authenticator) ResolveOIDC(ctx context.Context, name string, claimed []string) (user string, groups []string, err error) {
	v, done, err := au.system.Synced(ctx)
	if err != nil {
		return "", nil, err
	}
	defer done()
	for g := range system.Groups(v) {
		if g.OIDC != "" && slices.Contains(claimed, g.OIDC) {
			groups = append(groups, g.OIDC)
		}
	}
	user = system.ExternalPrefix + name
	admitted := len(groups) > 0 && !system.OIDCNameDisabled(v, name, au.system.Now())
	for u := range system.Users(v) {
		if u.OIDC != "" && u.OIDC == name {
			user = u.Name
			admitted = u.Active(au.system.Now())
		}
	}
	if !admitted {
		err = &fabric.Error{
			Op: "sign in", Code: fabric.Denied,
			Err: fmt.Errorf("%.255q is disabled, or is neither a user nor in a group of this hub", name),
		}
	}
	return user, groups, err
}
