package hubnode

import (
	"cmp"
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
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/access/login"
	"github.com/spokefs/spokefs/internal/access/password"
)

const maxAPITokenTTL = 366 * 24 * time.Hour

func timeOf(t fabric.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)).UTC()
}

func hashAPIToken(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func describeToken(t system.APIToken) admin.APIToken {
	return admin.APIToken{User: t.User, Name: t.Name, Roles: t.Roles,
		Session: t.Session, Created: timeOf(t.Created), Expires: timeOf(t.Expires)}
}

// committer commits an operator's change to the system group, with what must accompany it: the record for restores, the mark
// in the access audit and the refresh of the colocated spoke.
type committer struct {
	adminBase
	life      *lifetime
	bucket    *hubBucket
	cluster   *membership
	restores  *restoreLog
	audit     *accessAudit
	colocated *colocated
}

// setAccount commits a change to users, groups or tokens, and records it for restores if it changes an existing one.
// With mustExist it returns NotExist otherwise.
func (a committer) setAccount(ctx context.Context, op string, c system.Command, mustExist bool) error {
	v, done, err := a.view(ctx, op)
	if err != nil {
		return err
	}
	name, tenant := changedAccount(v, &c)
	exists := name != "" && (visible(ctx, tenant) || c.RemoveAPIToken != "")
	c, err = confined(ctx, v, op, c)
	if done(); mustExist && !exists {
		return &fabric.Error{Op: op, Code: fabric.NotExist}
	} else if err != nil {
		return err
	}
	if _, err := a.system.change(ctx, op, c); err != nil {
		return err
	}
	if p := c.SetSMBPassword; p != nil { // an NT hash is a secret, so a restore removes the password instead
		c.SetSMBPassword = &system.Password{User: p.User}
	}
	if exists {
		err = a.restores.recordAccessChange(ctx, c)
	}
	if a.cluster.peers == nil { // otherwise the spoke polls, and a namespace without a leader must not delay this call
		err = errors.Join(err, a.colocated.refresh(ctx))
	}
	return err
}

// changedAccount names the existing user, group or token that a command changes, or returns "". It also returns the
// tenant of a user or group.
func changedAccount(v kv.View, c *system.Command) (name, tenant string) {
	user, group := c.RemoveUser, c.RemoveGroup
	switch {
	case c.SetUser != nil:
		user = c.SetUser.Name
	case c.SetPassword != nil:
		user = c.SetPassword.User
	case c.SetSMBPassword != nil:
		user = c.SetSMBPassword.User
	case c.AddSSHKey != nil:
		user = c.AddSSHKey.User
	case c.RemoveSSHKey != nil:
		user = c.RemoveSSHKey.User
	case c.SetGroup != nil:
		group = c.SetGroup.Name
	}
	if u, ok := system.GetUser(v, user); ok {
		return "user " + user, u.Tenant
	}
	if g, ok := system.GetGroup(v, group); ok {
		return "group " + group, g.Tenant
	}
	if t, ok := system.GetAPIToken(v, c.RemoveAPIToken); ok {
		return fmt.Sprintf("token %s of %s", t.Name, t.User), ""
	}
	return "", ""
}

// accountAdmin administers users, groups and their credentials. To a tenant's admin, those of other tenants do not exist.
type accountAdmin struct {
	adminBase
	commit        committer
	authenticator *authenticator
	directory     *directory
	restores      *restoreLog
}

// Users implements ops.Node.
func (a accountAdmin) Users(ctx context.Context) ([]admin.User, error) {
	all, err := list(ctx, a.adminBase, "list users", system.Users)
	all = slices.DeleteFunc(all, func(u system.User) bool { return !visible(ctx, u.Tenant) })
	out := make([]admin.User, len(all))
	for i, u := range all {
		out[i] = admin.User{Name: u.Name, Roles: u.Roles, Groups: u.Groups, UID: u.UID, GIDs: u.GIDs, Disabled: u.Disabled,
			Expires: timeOf(u.Expires), OIDC: u.OIDC, Portals: u.Portals, ReadOnly: u.ReadOnly, Home: u.Home, Tenant: u.Tenant,
			HasPassword: u.Password != "", HasSMBPassword: u.NTHash != ""}
	}
	return out, err
}

// SetUser implements ops.Node.
func (a accountAdmin) SetUser(ctx context.Context, u admin.User) error {
	record := system.User{Name: u.Name, Roles: u.Roles, Groups: u.Groups, UID: u.UID,
		GIDs: u.GIDs, Disabled: u.Disabled, OIDC: u.OIDC, Portals: u.Portals, ReadOnly: u.ReadOnly, Home: u.Home,
		Tenant: cmp.Or(u.Tenant, admin.TenantOf(ctx))}
	if !u.Expires.IsZero() {
		if year := u.Expires.Year(); year < 2000 || year > 2200 {
			return &fabric.Error{
				Op: "set user", Code: fabric.Invalid, Err: fmt.Errorf("the expiry must be in the years 2000 to 2200, got %d", year),
			}
		}
		record.Expires = fabric.Time(u.Expires.UnixNano())
	}
	return a.commit.setAccount(ctx, "set user", system.Command{SetUser: &record}, false)
}

// RemoveUser implements ops.Node.
func (a accountAdmin) RemoveUser(ctx context.Context, name string) error {
	return a.commit.setAccount(ctx, "remove user "+name, system.Command{RemoveUser: name}, true)
}

// SetPassword implements ops.Node. It does not check p.Current.
func (a accountAdmin) SetPassword(ctx context.Context, p admin.PasswordChange) (err error) {
	op, change := "set the password of user "+p.User, system.Password{User: p.User}
	if p.Password != "" {
		if change.Hash, err = password.Hash(ctx, p.Password); err != nil {
			return &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
		}
	}
	return a.commit.setAccount(ctx, op, system.Command{SetPassword: &change}, true)
}

// Groups implements ops.Node.
func (a accountAdmin) Groups(ctx context.Context) ([]admin.UserGroup, error) {
	all, err := list(ctx, a.adminBase, "list groups", system.Groups)
	all = slices.DeleteFunc(all, func(g system.Group) bool { return !visible(ctx, g.Tenant) })
	out := make([]admin.UserGroup, len(all))
	for i, g := range all {
		out[i] = admin.UserGroup(g)
	}
	return out, err
}

// SetGroup implements ops.Node.
func (a accountAdmin) SetGroup(ctx context.Context, g admin.UserGroup) error {
	g.Tenant = cmp.Or(g.Tenant, admin.TenantOf(ctx))
	return a.commit.setAccount(ctx, "set group", system.Command{SetGroup: new(system.Group(g))}, false)
}

// RemoveGroup implements ops.Node.
func (a accountAdmin) RemoveGroup(ctx context.Context, name string) error {
	return a.commit.setAccount(ctx, "remove group "+name, system.Command{RemoveGroup: name}, true)
}

// liveTokens returns the unexpired tokens of a user, or of all users if user is "".
func (a accountAdmin) liveTokens(ctx context.Context, user string) ([]system.APIToken, error) {
	all, err := list(ctx, a.adminBase, "list tokens", system.APITokens)
	return slices.DeleteFunc(all, func(t system.APIToken) bool {
		return t.Expires <= a.now() || user != "" && t.User != user || admin.TenantOf(ctx) != "" && !visible(ctx, a.bearerTenant(t))
	}), err
}

// bearerTenant returns the tenant of a token's user, or that of its groups if it is a session without a user.
func (a accountAdmin) bearerTenant(t system.APIToken) string {
	if !strings.HasPrefix(t.User, system.ExternalPrefix) {
		return a.directory.UserTenant(t.User)
	}
	v, done := a.system.state.View()
	defer done()
	b, _ := system.Identify(v, t.Hash, a.now())
	return b.Tenant
}

// APITokens implements ops.Node.
func (a accountAdmin) APITokens(ctx context.Context, user string) ([]admin.APIToken, error) {
	all, err := a.liveTokens(ctx, user)
	out := make([]admin.APIToken, len(all))
	for i, t := range all {
		out[i] = describeToken(t)
	}
	slices.SortFunc(out, func(a, b admin.APIToken) int { return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Name, b.Name)) })
	return out, err
}

// CreateAPIToken implements ops.Node.
func (a accountAdmin) CreateAPIToken(ctx context.Context, r admin.TokenRequest) (admin.APIToken, error) {
	if err := a.onlyHub("create token"); err != nil {
		return admin.APIToken{}, err
	}
	return a.authenticator.issue(ctx, system.APIToken{User: r.User, Name: r.Name, Roles: r.Roles}, r.TTL)
}

// authenticator checks passwords and tokens, and issues tokens. It stores only the hash of a token's secret.
type authenticator struct {
	*env
	system *systemGroup

	signIns *login.Limits // of the clients of all spokes, including the colocated one
}

// issue gives a token its secret and its times, and stores it.
func (au *authenticator) issue(ctx context.Context, t system.APIToken, ttl time.Duration) (admin.APIToken, error) {
	if ttl <= 0 || ttl > maxAPITokenTTL {
		return admin.APIToken{}, &fabric.Error{Op: "create token", Code: fabric.Invalid,
			Err: fmt.Errorf("ttl must be positive and at most 366 days, got %v", ttl)}
	}
	secret := login.TokenPrefix + base64.RawURLEncoding.EncodeToString(au.deps.RandomBytes("API token", 32))
	t.Hash, t.Created = hashAPIToken(secret), au.now()
	t.Expires = t.Created + fabric.Time(ttl)
	if _, err := au.system.change(ctx, "create token", system.Command{CreateAPIToken: &t, For: admin.TenantOf(ctx)}); err != nil {
		return admin.APIToken{}, err
	}
	issued := describeToken(t)
	issued.Secret = secret
	return issued, nil
}

// RemoveAPIToken implements ops.Node.
func (a accountAdmin) RemoveAPIToken(ctx context.Context, name admin.TokenName) error {
	op := fmt.Sprintf("remove token %s of %s", name.Name, name.User)
	all, err := a.liveTokens(ctx, name.User)
	for _, t := range all {
		if t.User == name.User && t.Name == name.Name {
			return a.commit.setAccount(ctx, op, system.Command{RemoveAPIToken: t.Hash}, true)
		}
	}
	if err != nil {
		return err
	}
	return &fabric.Error{Op: op, Code: fabric.NotExist}
}

// Sync returns once this node has every administrative change that was committed before the call.
func (h *Hub) Sync(ctx context.Context) error { return h.system.sync(ctx) }

// Identify returns the bearer of an API token according to this node's replica. Call Sync first, or a token that was
// just removed may pass.
func (au *authenticator) Identify(token string) (admin.Identity, bool) {
	v, done := au.system.state.View()
	defer done()
	b, ok := system.Identify(v, hashAPIToken(token), au.now())
	t := b.Token
	return admin.Identity{User: t.User, Token: t.Name, Roles: append(system.Roles{}, b.Roles...), Narrowed: len(t.Roles) > 0,
		Session: t.Session, Expires: timeOf(t.Expires), Tenant: b.Tenant, TenantRole: b.TenantRole}, ok
}

// CheckPassword returns Denied unless the user may sign in with that password. An unknown user takes as long as a wrong
// password and gets the same error.
func (au *authenticator) CheckPassword(ctx context.Context, user, text string) error {
	v, done, err := au.system.view(ctx)
	if err != nil {
		return err
	}
	u, _ := system.GetUser(v, user)
	done()
	ok, err := password.Matches(ctx, u.Password, text)
	if err == nil && !(ok && u.Active(au.now())) {
		return &fabric.Error{Op: "sign in", Code: fabric.Denied, Err: errors.New("wrong user name or password, or the user is disabled")}
	}
	return err
}

// directory tells what a name belongs to, for the checks of admin calls. It reads only this node's replica, so it never
// waits and works without a leader.
type directory struct {
	system *systemGroup
}

// HasUser reports whether this node's replica has a user.
func (d *directory) HasUser(name string) bool {
	v, done := d.system.state.View()
	defer done()
	_, ok := system.GetUser(v, name)
	return ok
}

// OpenSession returns a token for a user who has proved their identity. oidcGroups come from ResolveOIDC.
func (au *authenticator) OpenSession(ctx context.Context, user string, oidcGroups []string, ttl time.Duration) (admin.APIToken, error) {
	name := "session-" + hex.EncodeToString(au.deps.RandomBytes("session name", 4))
	return au.issue(ctx, system.APIToken{User: user, Name: name, Groups: oidcGroups, Session: true}, ttl)
}

// RecordLink stores a session that stands for a sign-in link, and returns its name. Nobody gets its secret. Like any
// session, it ends with its user or a change of the password.
func (au *authenticator) RecordLink(ctx context.Context, user string, ttl time.Duration) (string, error) {
	name := "link-" + hex.EncodeToString(au.deps.RandomBytes("link name", 8))
	_, err := au.issue(ctx, system.APIToken{User: user, Name: name, Session: true}, ttl)
	return name, err
}

// UseLink removes the session that RecordLink has stored. It returns NotExist if that has ended.
func (h *Hub) UseLink(ctx context.Context, user, name string) error {
	return h.admin().RemoveAPIToken(ctx, admin.TokenName{User: user, Name: name})
}

// ResolveOIDC returns the user name of somebody whom the identity provider knows by that name, and those of the claimed
// groups that the hub knows. It also returns Denied, unless an active user has that OIDC name or there is such a group.
func (au *authenticator) ResolveOIDC(ctx context.Context, name string, claimed []string) (user string, groups []string, err error) {
	v, done, err := au.system.view(ctx)
	if err != nil {
		return "", nil, err
	}
	defer done()
	for g := range system.Groups(v) {
		if g.OIDC != "" && slices.Contains(claimed, g.OIDC) {
			groups = append(groups, g.OIDC)
		}
	}
	user, admitted := system.ExternalPrefix+name, len(groups) > 0
	for u := range system.Users(v) {
		if u.OIDC != "" && u.OIDC == name {
			user, admitted = u.Name, u.Active(au.now())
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

// PortalNamespace returns the namespace of a portal according to this node's replica, or "" if there is no such portal.
func (d *directory) PortalNamespace(portal string) string {
	v, done := d.system.state.View()
	defer done()
	p, _ := system.GetPortal(v, portal)
	return p.Namespace
}

// SpokeNamespaces returns the namespaces that a spoke is granted according to this node's replica.
func (d *directory) SpokeNamespaces(spoke string) (names []string) {
	v, done := d.system.state.View()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	for _, g := range s.Grants {
		names = append(names, g.Namespace)
	}
	return names
}
