package accounts

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// CheckFileUser checks the password or token that a client has given to a spoke. It returns a *login.Refusal unless the
// client may use files.
func (au *Authenticator) CheckFileUser(ctx context.Context, spoke string, r login.Request) (a login.Approval, err error) {
	err = au.signIns.Attempt(ctx, spoke, r, au.now(), func() error {
		var u system.User
		if r.IsToken() {
			u, a, err = au.approveToken(ctx, spoke, r)
		} else {
			u, a, err = au.approvePassword(ctx, spoke, r)
		}
		if err == nil && u.UID == nil {
			return &login.Refusal{Reason: fmt.Sprintf("user %s has no uid, and so no access to files; see 'spokefs user update --help'",
				a.User)}
		}
		return err
	})
	return a, err
}

// servesTenant reports whether a spoke may sign in a tenant's users. To any other they are unknown.
func servesTenant(v kv.View, spoke, tenant string) bool {
	s, known := system.GetSpoke(v, spoke) // the colocated spoke has no record
	return !known || system.SignsIn(v, s.Usable(), tenant)
}

func (au *Authenticator) approveToken(ctx context.Context, spoke string, r login.Request) (u system.User, a login.Approval, err error) {
	v, done, err := au.system.Synced(ctx)
	if err != nil {
		return u, a, err
	}
	defer done()
	t, _, ok := system.Authenticate(v, hashAPIToken(r.Secret), au.system.Now())
	u, _ = system.GetUser(v, t.User)
	switch {
	case !ok || !servesTenant(v, spoke, u.Tenant) || r.User != "" && r.User != t.User:
		return u, a, &login.Refusal{Reason: "the token is unknown, expired or another user's, or its user is disabled"}
	case len(t.Roles) > 0:
		return u, a, &login.Refusal{Reason: fmt.Sprintf("token %s of %s is limited to roles, and so gives no access to files",
			t.Name, t.User)}
	}
	return u, login.Approval{User: t.User, Credential: system.CredentialID(t.Hash), Expires: adminop.TimeOf(t.Expires)}, nil
}

// approvePassword takes as long for an unknown user as for a wrong password.
func (au *Authenticator) approvePassword(ctx context.Context, spoke string, r login.Request) (u system.User, a login.Approval, err error) {
	v, done, err := au.system.Synced(ctx)
	if err != nil {
		return u, a, err
	}
	if u, _ = system.GetUser(v, r.User); !servesTenant(v, spoke, u.Tenant) {
		u = system.User{}
	}
	done()
	ok, err := password.Matches(ctx, u.Password, r.Secret)
	if err == nil && !(ok && u.Active(au.system.Now())) {
		err = &login.Refusal{Reason: "wrong user name or password, or the user is disabled"}
	}
	return u, login.Approval{User: u.Name, Credential: system.CredentialID(u.Password)}, err
}
