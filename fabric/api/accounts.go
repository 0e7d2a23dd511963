package api

import (
	"context"
	"net/http"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// Credentials that are only for access to files.
type (
	SSHKey      = system.SSHKey
	SMBPassword = admin.SMBPassword
)

// NewSSHKey is a public key in the format of authorized_keys, without options.
type NewSSHKey struct {
	Key string `json:"key"`
}

// SignInOptions returns what a client needs before it signs in. It needs no token.
func (c *Client) SignInOptions(ctx context.Context) (SignInOptions, error) {
	return get[SignInOptions](ctx, c, at("/sign-in"))
}

// SignIn opens a session. It needs no token, and the result's Secret is one.
func (c *Client) SignIn(ctx context.Context, with Credentials) (Token, error) {
	return post[Token](ctx, c, at("/sessions"), with)
}

// Identity returns whose token the client has, and what it allows.
func (c *Client) Identity(ctx context.Context) (Identity, error) {
	return get[Identity](ctx, c, at("/session"))
}

// SignOut removes the client's token, whether it is a session or an API token.
func (c *Client) SignOut(ctx context.Context) error {
	return c.delete(ctx, at("/session"))
}

// Users lists the users.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	return list[User](ctx, c, at("/users"))
}

// User returns one user.
func (c *Client) User(ctx context.Context, name string) (User, error) {
	return get[User](ctx, c, at("/users/%s", name))
}

// PutUser creates or replaces a user. The passwords, SSH keys and tokens stay.
func (c *Client) PutUser(ctx context.Context, u User) (User, error) {
	return put[User](ctx, c, at("/users/%s", u.Name), u)
}

// RemoveUser removes a user and the user's tokens.
func (c *Client) RemoveUser(ctx context.Context, name string) error {
	return c.delete(ctx, at("/users/%s", name))
}

// PutPassword sets or removes a password, and ends the user's sessions.
func (c *Client) PutPassword(ctx context.Context, user string, p PasswordChange) error {
	return c.do(ctx, http.MethodPut, at("/users/%s/password", user), p)
}

// CreateSMBPassword generates a user's password for SMB, in place of the previous one.
func (c *Client) CreateSMBPassword(ctx context.Context, user string) (SMBPassword, error) {
	return post[SMBPassword](ctx, c, at("/users/%s/smb-password", user), nil)
}

// RemoveSMBPassword removes a user's password for SMB.
func (c *Client) RemoveSMBPassword(ctx context.Context, user string) error {
	return c.delete(ctx, at("/users/%s/smb-password", user))
}

// SSHKeys lists a user's SSH keys.
func (c *Client) SSHKeys(ctx context.Context, user string) ([]SSHKey, error) {
	return list[SSHKey](ctx, c, at("/users/%s/ssh-keys", user))
}

// AddSSHKey lets a public key sign in to SFTP as a user.
func (c *Client) AddSSHKey(ctx context.Context, user string, key NewSSHKey) (SSHKey, error) {
	return post[SSHKey](ctx, c, at("/users/%s/ssh-keys", user), key)
}

// RemoveSSHKey removes an SSH key, and ends the sessions that it has opened.
func (c *Client) RemoveSSHKey(ctx context.Context, user, fingerprint string) error {
	return c.delete(ctx, at("/users/%s/ssh-keys/%s", user, fingerprint))
}

// Groups lists the groups.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	return list[Group](ctx, c, at("/groups"))
}

// Group returns one group.
func (c *Client) Group(ctx context.Context, name string) (Group, error) {
	return get[Group](ctx, c, at("/groups/%s", name))
}

// PutGroup creates or replaces a group.
func (c *Client) PutGroup(ctx context.Context, g Group) (Group, error) {
	return put[Group](ctx, c, at("/groups/%s", g.Name), g)
}

// RemoveGroup removes a group.
func (c *Client) RemoveGroup(ctx context.Context, name string) error {
	return c.delete(ctx, at("/groups/%s", name))
}

// AllTokens lists the tokens and sessions of all users.
func (c *Client) AllTokens(ctx context.Context) ([]Token, error) {
	return list[Token](ctx, c, at("/tokens"))
}

// Tokens lists a user's tokens and sessions.
func (c *Client) Tokens(ctx context.Context, user string) ([]Token, error) {
	return list[Token](ctx, c, at("/users/%s/tokens", user))
}

// CreateToken creates an API token, and returns it with its secret. A name that is taken fails with fabric.Exist.
func (c *Client) CreateToken(ctx context.Context, user string, r TokenRequest) (Token, error) {
	return post[Token](ctx, c, at("/users/%s/tokens", user), r)
}

// RemoveToken removes a token or ends a session.
func (c *Client) RemoveToken(ctx context.Context, user, name string) error {
	return c.delete(ctx, at("/users/%s/tokens/%s", user, name))
}
