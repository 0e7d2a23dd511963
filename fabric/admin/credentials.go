package admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spokefs/spokefs/fabric/system"
)

// SSHKeyRequest adds an SSH key to a user.
type SSHKeyRequest struct {
	User string `json:"user"`
	Key  string `json:"key"` // one public key in the format of authorized_keys, without options
}

// SSHKeyName names an SSH key of a user.
type SSHKeyName struct {
	User        string `json:"user"`
	Fingerprint string `json:"fingerprint"`
}

// SMBPasswordRequest replaces a user's SMB password by a generated one, or removes it.
type SMBPasswordRequest struct {
	User   string `json:"user"`
	Remove bool   `json:"remove,omitempty"`
}

// SMBPassword is a generated password. The hub stores only its hash.
type SMBPassword struct {
	Password string `json:"password"`
}

// FileCredentials is an optional interface of a Node that manages the credentials that are only for access to files.
type FileCredentials interface {
	SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error)
	// AddSSHKey replaces the comment of a key that the user already has.
	AddSSHKey(ctx context.Context, r SSHKeyRequest) (system.SSHKey, error)
	RemoveSSHKey(ctx context.Context, name SSHKeyName) error
	SetSMBPassword(ctx context.Context, r SMBPasswordRequest) (SMBPassword, error)
}

func credentialRoutes(mux *http.ServeMux, n Node) {
	f, ok := n.(FileCredentials)
	if !ok {
		return
	}
	query(mux, "/v1/ssh-keys", func(ctx context.Context, q url.Values) (any, error) { return f.SSHKeys(ctx, q.Get("user")) })
	post(mux, "/v1/ssh-keys", func(ctx context.Context, r *SSHKeyRequest) (any, error) { return f.AddSSHKey(ctx, *r) })
	post(mux, "/v1/ssh-keys/remove", func(ctx context.Context, k *SSHKeyName) (any, error) { return nil, f.RemoveSSHKey(ctx, *k) })
	post(mux, "/v1/users/smb-password", func(ctx context.Context, r *SMBPasswordRequest) (any, error) { return f.SetSMBPassword(ctx, *r) })
}

// SSHKeys implements FileCredentials.
func (c *Client) SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error) {
	return get[[]system.SSHKey](ctx, c, "/v1/ssh-keys?"+url.Values{"user": {user}}.Encode())
}

// AddSSHKey implements FileCredentials.
func (c *Client) AddSSHKey(ctx context.Context, r SSHKeyRequest) (k system.SSHKey, err error) {
	err = c.post(ctx, "/v1/ssh-keys", r, decodeInto(&k))
	return k, err
}

// RemoveSSHKey implements FileCredentials.
func (c *Client) RemoveSSHKey(ctx context.Context, name SSHKeyName) error {
	return c.post(ctx, "/v1/ssh-keys/remove", name, nil)
}

// SetSMBPassword implements FileCredentials.
func (c *Client) SetSMBPassword(ctx context.Context, r SMBPasswordRequest) (p SMBPassword, err error) {
	err = c.post(ctx, "/v1/users/smb-password", r, decodeInto(&p))
	return p, err
}
