package admin

import (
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
	OIDC     string       `json:"oidc,omitempty"`      // the name under which the identity provider knows the user
	Portals  []string     `json:"portals,omitzero"`    // the only ones in which the user may use files; if nil, the roles decide
	ReadOnly bool         `json:"read_only,omitempty"` // the user cannot change files over SMB, SFTP, FTP, HTTP or S3
	// Home is where SFTP and FTP sessions begin, as /PORTAL/DIR. When it is set and missing, it is created for the user.
	Home string `json:"home,omitempty"`
	// Tenant confines the user: a role without a namespace is one in the whole tenant. It cannot be changed.
	Tenant string `json:"tenant,omitempty"`

	// Namespaces are those to which the user's roles limit the access to files, if they do. Requests ignore them.
	Namespaces []string `json:"namespaces,omitempty"`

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

	// Invited means that the user has no password, and may set one because an admin's link has opened this session.
	Invited        bool `json:"invited,omitempty"`
	HasSMBPassword bool `json:"has_smb_password,omitempty"`

	// A tenant's user has Roles only in the tenant's namespaces. TenantRole is the role in the whole tenant, if any.
	Tenant     string      `json:"tenant,omitempty"`
	TenantRole system.Role `json:"tenant_role,omitempty"`
}
