// Package accounts has a hub's users, groups, API tokens and S3 keys: the admin operations on them, and the checks by which
// somebody signs in. The records are in the system group.
package accounts

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

func describeToken(t system.APIToken) admin.APIToken {
	return admin.APIToken{User: t.User, Name: t.Name, Roles: t.Roles,
		Session: t.Session, Created: adminop.TimeOf(t.Created), Expires: adminop.TimeOf(t.Expires)}
}

// Admin administers users, groups and their credentials. To a tenant's admin, those of other tenants do not exist.
type Admin struct {
	hub           *adminop.Hub
	authenticator *Authenticator
	directory     *Directory
	restores      *restore.Log
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, authenticator *Authenticator, directory *Directory, restores *restore.Log) Admin {
	return Admin{hub: hub, authenticator: authenticator, directory: directory, restores: restores}
}

// Users implements ops.Node.
func (a Admin) Users(ctx context.Context) ([]admin.User, error) {
	return adminop.List(ctx, a.hub, "list users", func(v kv.View) iter.Seq[admin.User] {
		return func(yield func(admin.User) bool) {
			for u := range system.Users(v) {
				if adminop.Visible(ctx, u.Tenant) && !yield(describeUser(v, &u)) {
					return
				}
			}
		}
	})
}

func describeUser(v kv.View, u *system.User) admin.User {
	return admin.User{Name: u.Name, Roles: u.Roles, Groups: u.Groups, UID: u.UID, GIDs: u.GIDs, Disabled: u.Disabled,
		Expires: adminop.TimeOf(u.Expires), OIDC: u.OIDC, Portals: u.Portals, ReadOnly: u.ReadOnly, Home: u.Home, Tenant: u.Tenant,
		HasPassword: u.Password != "", HasSMBPassword: u.NTHash != "", Namespaces: system.RoleNamespaces(v, u)}
}

// SetUser implements ops.Node.
func (a Admin) SetUser(ctx context.Context, u admin.User) error {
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
	if u.Portals != nil && len(u.Portals) == 0 {
		return &fabric.Error{
			Op: "set user", Code: fabric.Invalid, Err: fmt.Errorf("portals is empty: leave it out, or name %s for none", system.NoPortal),
		}
	}
	v, done, err := a.hub.View(ctx, "set user")
	if err != nil {
		return err
	}
	system.KeepLimited(v, &record) // Apply does that too, but would undo it if the command were repeated
	barred := namespaceBarringHome(ctx, v, &record)
	done()
	if err := a.hub.SetAccount(ctx, "set user", system.Command{SetUser: &record}, false); err != nil {
		return err
	}
	if barred != "" {
		notice.Send(ctx, fmt.Sprintf("%s has no role in %s, and so cannot reach the home directory; add one, or name the user's portals",
			u.Name, barred))
	}
	return nil
}

// namespaceBarringHome returns the namespace of a user's home directory if the user's roles do not reach it, or "".
func namespaceBarringHome(ctx context.Context, v kv.View, u *system.User) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(u.Home, "/"), "/")
	home, ok := system.GetPortal(v, name)
	reached := system.RoleNamespaces(v, u)
	if !ok || reached == nil || slices.Contains(reached, home.Namespace) || !adminop.Visible(ctx, system.TenantOf(v, home.Namespace)) {
		return ""
	}
	return home.Namespace
}

// RemoveUser implements ops.Node.
func (a Admin) RemoveUser(ctx context.Context, name string) error {
	return a.hub.SetAccount(ctx, "remove user "+name, system.Command{RemoveUser: name}, true)
}

// SetPassword implements ops.Node. It does not check p.Current.
func (a Admin) SetPassword(ctx context.Context, p admin.PasswordChange) (err error) {
	op := "set the password of user " + p.User
	change := system.Password{User: p.User}
	if p.Password != "" {
		if change.Hash, err = password.Hash(ctx, p.Password); err != nil {
			return &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
		}
	}
	return a.hub.SetAccount(ctx, op, system.Command{SetPassword: &change}, true)
}

// Groups implements ops.Node.
func (a Admin) Groups(ctx context.Context) ([]admin.UserGroup, error) {
	all, err := adminop.List(ctx, a.hub, "list groups", system.Groups)
	all = slices.DeleteFunc(all, func(g system.Group) bool { return !adminop.Visible(ctx, g.Tenant) })
	out := make([]admin.UserGroup, len(all))
	for i, g := range all {
		out[i] = admin.UserGroup(g)
	}
	return out, err
}

// SetGroup implements ops.Node.
func (a Admin) SetGroup(ctx context.Context, g admin.UserGroup) error {
	g.Tenant = cmp.Or(g.Tenant, admin.TenantOf(ctx))
	return a.hub.SetAccount(ctx, "set group", system.Command{SetGroup: new(system.Group(g))}, false)
}

// RemoveGroup implements ops.Node.
func (a Admin) RemoveGroup(ctx context.Context, name string) error {
	return a.hub.SetAccount(ctx, "remove group "+name, system.Command{RemoveGroup: name}, true)
}

// liveTokens returns the unexpired tokens of a user, or of all users if user is "".
func (a Admin) liveTokens(ctx context.Context, user string) ([]system.APIToken, error) {
	all, err := adminop.List(ctx, a.hub, "list tokens", system.APITokens)
	return slices.DeleteFunc(all, func(t system.APIToken) bool {
		return t.Expires <= a.hub.Now() || user != "" && t.User != user ||
			admin.TenantOf(ctx) != "" && !adminop.Visible(ctx, a.bearerTenant(t))
	}), err
}

// bearerTenant returns the tenant of a token's user, or that of its groups if it is a session without a user.
func (a Admin) bearerTenant(t system.APIToken) string {
	if !strings.HasPrefix(t.User, system.ExternalPrefix) {
		return a.directory.UserTenant(t.User)
	}
	v, done := a.hub.Local()
	defer done()
	b, _ := system.Identify(v, t.Hash, a.hub.Now())
	return b.Tenant
}

// APITokens implements ops.Node.
func (a Admin) APITokens(ctx context.Context, user string) ([]admin.APIToken, error) {
	all, err := a.liveTokens(ctx, user)
	out := make([]admin.APIToken, len(all))
	for i, t := range all {
		out[i] = describeToken(t)
	}
	slices.SortFunc(out, func(a, b admin.APIToken) int { return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Name, b.Name)) })
	return out, err
}

// CreateAPIToken returns a new token with its secret, which cannot be read again.
func (a Admin) CreateAPIToken(ctx context.Context, r admin.TokenRequest) (admin.APIToken, error) {
	if err := a.hub.Only("create token"); err != nil {
		return admin.APIToken{}, err
	}
	return a.authenticator.issue(ctx, system.APIToken{User: r.User, Name: r.Name, Roles: r.Roles}, r.TTL)
}

// RemoveAPIToken implements ops.Node.
func (a Admin) RemoveAPIToken(ctx context.Context, name admin.TokenName) error {
	op := fmt.Sprintf("remove token %s of %s", name.Name, name.User)
	all, err := a.liveTokens(ctx, name.User)
	for _, t := range all {
		if t.User == name.User && t.Name == name.Name {
			return a.hub.SetAccount(ctx, op, system.Command{RemoveAPIToken: t.Hash}, true)
		}
	}
	if err != nil {
		return err
	}
	return &fabric.Error{Op: op, Code: fabric.NotExist}
}
