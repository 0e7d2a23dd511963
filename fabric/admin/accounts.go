package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// User is somebody who can sign in to a hub's admin API.
type User struct {
	Name     string       `json:"name"`
	Roles    system.Roles `json:"roles,omitempty"`
	Groups   []string     `json:"groups,omitempty"`
	UID      *uint32      `json:"uid,omitempty"`
	GIDs     []uint32     `json:"gids,omitempty"` // the primary group first
	Disabled bool         `json:"disabled,omitempty"`
	Expires  time.Time    `json:"expires,omitzero"`
	OIDC     string       `json:"oidc,omitempty"`    // the name under which the identity provider knows the user
	Portals  []string     `json:"portals,omitempty"` // the only ones in which the user may use files; empty means all
	// Tenant confines the user: a role without a namespace is one in the whole tenant. It cannot be changed.
	Tenant string `json:"tenant,omitempty"`

	HasPassword    bool `json:"has_password,omitempty"`     // ignored in requests
	HasSMBPassword bool `json:"has_smb_password,omitempty"` // ignored in requests
}

// UserGroup gives roles to its members.
type UserGroup struct {
	Name  string       `json:"name"`
	Roles system.Roles `json:"roles,omitempty"`
	OIDC  string       `json:"oidc,omitempty"` // members of this group at the identity provider belong to it

	Tenant string `json:"tenant,omitempty"` // of all its members; it cannot be changed
}

// PasswordChange sets a user's password, or removes it if Password is empty.
type PasswordChange struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Current  string `json:"current,omitempty"` // needed unless the caller is an admin of the hub or tenant
}

// TokenRequest asks for an API token.
type TokenRequest struct {
	User  string        `json:"user"`
	Name  string        `json:"name"`
	TTL   time.Duration `json:"ttl_ns"`
	Roles system.Roles  `json:"roles,omitempty"` // if not empty, the token allows no more than these
}

// TokenName names an API token.
type TokenName struct {
	User string `json:"user"`
	Name string `json:"name"`
}

// APIToken describes a token or a session.
type APIToken struct {
	User    string       `json:"user"`
	Name    string       `json:"name"`
	Roles   system.Roles `json:"roles,omitempty"`
	Session bool         `json:"session,omitempty"` // made by signing in
	Created time.Time    `json:"created"`
	Expires time.Time    `json:"expires"`
	Secret  string       `json:"secret,omitempty"` // only in the answer that creates it
}

// Identity is the bearer of an API token, and what the token allows now.
type Identity struct {
	User     string       `json:"user"`
	Token    string       `json:"token"` // its name
	Roles    system.Roles `json:"roles"`
	Narrowed bool         `json:"narrowed,omitempty"` // the token has its own list of roles
	Session  bool         `json:"session,omitempty"`
	Expires  time.Time    `json:"expires"`

	// A tenant's user has Roles only in the tenant's namespaces. TenantRole is the role in the whole tenant, if any.
	Tenant     string      `json:"tenant,omitempty"`
	TenantRole system.Role `json:"tenant_role,omitempty"`
}

// Accounts is an optional interface of a Node that manages users, groups and API tokens.
type Accounts interface {
	Users(ctx context.Context) ([]User, error)
	// SetUser creates or replaces a user. The passwords, SSH keys and tokens stay.
	SetUser(ctx context.Context, u User) error
	// RemoveUser also removes the user's tokens.
	RemoveUser(ctx context.Context, name string) error
	// SetPassword also ends the user's sessions.
	SetPassword(ctx context.Context, p PasswordChange) error
	Groups(ctx context.Context) ([]UserGroup, error)
	// SetGroup creates or replaces a group.
	SetGroup(ctx context.Context, g UserGroup) error
	RemoveGroup(ctx context.Context, name string) error
	// APITokens lists the unexpired tokens of a user, or of all users if user is "".
	APITokens(ctx context.Context, user string) ([]APIToken, error)
	CreateAPIToken(ctx context.Context, r TokenRequest) (APIToken, error)
	RemoveAPIToken(ctx context.Context, t TokenName) error
}

func accountRoutes(mux *http.ServeMux, n Node) {
	credentialRoutes(mux, n)
	a, ok := n.(Accounts)
	if !ok {
		return
	}
	query(mux, "/v1/users", func(ctx context.Context, _ url.Values) (any, error) { return a.Users(ctx) })
	post(mux, "/v1/users", func(ctx context.Context, u *User) (any, error) { return nil, a.SetUser(ctx, *u) })
	post(mux, "/v1/users/remove", func(ctx context.Context, name *string) (any, error) { return nil, a.RemoveUser(ctx, *name) })
	post(mux, "/v1/users/password", func(ctx context.Context, p *PasswordChange) (any, error) { return nil, a.SetPassword(ctx, *p) })
	query(mux, "/v1/groups", func(ctx context.Context, _ url.Values) (any, error) { return a.Groups(ctx) })
	post(mux, "/v1/groups", func(ctx context.Context, g *UserGroup) (any, error) { return nil, a.SetGroup(ctx, *g) })
	post(mux, "/v1/groups/remove", func(ctx context.Context, name *string) (any, error) { return nil, a.RemoveGroup(ctx, *name) })
	query(mux, "/v1/api-tokens", func(ctx context.Context, q url.Values) (any, error) { return a.APITokens(ctx, q.Get("user")) })
	post(mux, "/v1/api-tokens", func(ctx context.Context, r *TokenRequest) (any, error) { return a.CreateAPIToken(ctx, *r) })
	post(mux, "/v1/api-tokens/remove", func(ctx context.Context, t *TokenName) (any, error) { return nil, a.RemoveAPIToken(ctx, *t) })
}

// query serves a call whose arguments are query parameters.
func query(mux *http.ServeMux, path string, f func(ctx context.Context, q url.Values) (any, error)) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r.Context(), r.URL.Query())
		send(w, v, err)
	})
}

// Users implements Accounts.
func (c *Client) Users(ctx context.Context) ([]User, error) { return get[[]User](ctx, c, "/v1/users") }

// SetUser implements Accounts.
func (c *Client) SetUser(ctx context.Context, u User) error { return c.post(ctx, "/v1/users", u, nil) }

// RemoveUser implements Accounts.
func (c *Client) RemoveUser(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/users/remove", name, nil)
}

// SetPassword implements Accounts.
func (c *Client) SetPassword(ctx context.Context, p PasswordChange) error {
	return c.post(ctx, "/v1/users/password", p, nil)
}

// Groups implements Accounts.
func (c *Client) Groups(ctx context.Context) ([]UserGroup, error) {
	return get[[]UserGroup](ctx, c, "/v1/groups")
}

// SetGroup implements Accounts.
func (c *Client) SetGroup(ctx context.Context, g UserGroup) error {
	return c.post(ctx, "/v1/groups", g, nil)
}

// RemoveGroup implements Accounts.
func (c *Client) RemoveGroup(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/groups/remove", name, nil)
}

// APITokens implements Accounts.
func (c *Client) APITokens(ctx context.Context, user string) ([]APIToken, error) {
	return get[[]APIToken](ctx, c, "/v1/api-tokens?"+url.Values{"user": {user}}.Encode())
}

// CreateAPIToken implements Accounts.
func (c *Client) CreateAPIToken(ctx context.Context, r TokenRequest) (t APIToken, err error) {
	err = c.post(ctx, "/v1/api-tokens", r, decodeInto(&t))
	return t, err
}

// RemoveAPIToken implements Accounts.
func (c *Client) RemoveAPIToken(ctx context.Context, t TokenName) error {
	return c.post(ctx, "/v1/api-tokens/remove", t, nil)
}
