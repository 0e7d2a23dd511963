package system

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Limits of a user's access to files.
const (
	MaxSSHKeys       = 16
	MaxSSHKeyComment = 64 // bytes
	MaxUserPortals   = 64
)

// SSHKey describes a public key with which a user signs in to SFTP.
type SSHKey struct {
	Fingerprint string `json:"fingerprint"` // as ssh-keygen -l prints it: "SHA256:" and the digest in base64
	Type        string `json:"type"`
	Comment     string `json:"comment,omitempty"`
}

// UserKey names an SSH key of a user. To remove a key, its fingerprint suffices.
type UserKey struct {
	User string
	Key  SSHKey
}

// FileUser is what spokes know about a user who may use files.
type FileUser struct {
	Name     string      `json:"name"`
	UID      uint32      `json:"uid"`
	GIDs     []uint32    `json:"gids,omitempty"`
	Portals  []string    `json:"portals,omitempty"`
	ReadOnly bool        `json:"read_only,omitempty"`
	Expires  fabric.Time `json:"expires,omitempty"`
	Home     string      `json:"home,omitempty"`
	// Namespaces, if there are any, have all portals that the user may use.
	Namespaces []string `json:"namespaces,omitempty"`
	// Credentials has the fingerprints of the SSH keys, and the CredentialID of the password and of each usable token.
	Credentials []string `json:"credentials,omitempty"`
	NTHash      string   `json:"nt_hash,omitempty"`
}

// CredentialID identifies a password or token by its stored hash. It is of no use for guessing a password, because the
// hash includes a secret salt.
func CredentialID(hash string) string {
	sum := sha256.Sum256([]byte("spokefs credential " + hash))
	return base64.RawStdEncoding.EncodeToString(sum[:9])
}

// fileUsers returns, by tenant, the active users that have a uid, as a spoke with these grants may know them.
func fileUsers(v kv.View, grants map[string][]Grant, smb map[string]served, now fabric.Time) map[string][]FileUser {
	all, index, tenantOf := map[string][]FileUser{}, map[string]int{}, map[string]string{}
	for u := range Users(v) {
		if u.UID == nil || !u.Active(now) || !GrantsSignIn(grants[u.Tenant]) {
			continue
		}
		f := FileUser{Name: u.Name, UID: *u.UID, GIDs: u.GIDs, Portals: u.Portals, ReadOnly: u.ReadOnly, Expires: u.Expires, Home: u.Home}
		f.Namespaces = RoleNamespaces(v, &u)
		for _, k := range u.SSHKeys {
			f.Credentials = append(f.Credentials, k.Fingerprint)
		}
		if u.Password != "" {
			f.Credentials = append(f.Credentials, CredentialID(u.Password))
		}
		if smb[u.Tenant].isReachedBy(v, f.Portals, f.Namespaces) {
			f.NTHash = u.NTHash
		}
		index[u.Name], tenantOf[u.Name], all[u.Tenant] = len(all[u.Tenant]), u.Tenant, append(all[u.Tenant], f)
	}
	if len(all) == 0 {
		return nil
	}
	for t := range APITokens(v) {
		if i, ok := index[t.User]; ok && len(t.Roles) == 0 && now < t.Expires {
			f := &all[tenantOf[t.User]][i]
			f.Credentials = append(f.Credentials, CredentialID(t.Hash))
		}
	}
	return all
}

// GrantsSignIn reports whether any grant allows a protocol to which users sign in.
func GrantsSignIn(grants []Grant) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool { return slices.ContainsFunc([]string{"smb", "sftp", "ftp", "http"}, g.Shows) })
}

func checkUserPortals(names []string) Result {
	if len(names) > MaxUserPortals {
		return fail(fabric.TooBig, "a user can be limited to at most %d portals, got %d", MaxUserPortals, len(names))
	}
	for _, name := range names {
		if code := checkName(name); code != fabric.OK {
			return fail(code, "%.80q is not the name of a portal", name)
		}
	}
	return Result{}
}

// CheckHome refuses a malformed home directory, and one that the user could not use.
func (u *User) CheckHome() Result {
	if u.Home == "" {
		return Result{}
	}
	path, absolute := strings.CutPrefix(u.Home, "/")
	portal, _, _ := strings.Cut(path, "/")
	switch {
	case !absolute || checkName(portal) != fabric.OK || !validKeyPrefix(path+"/"):
		return fail(fabric.Invalid, "the home %.80q is not a directory in a portal, such as /homes/alice", u.Home)
	case u.UID == nil:
		return fail(fabric.Invalid, "a user with a home directory needs a uid")
	}
	return Result{}
}

// changeUser stores what change makes of an existing user, unless it fails.
func changeUser(v kv.View, name string, change func(*User) Result) Result {
	u, ok := GetUser(v, name)
	if !ok {
		return fail(fabric.NotExist, "user %.80q does not exist", name)
	}
	r := change(&u)
	if r.Code == fabric.OK {
		v.Set(key(kindUser, name), encode(u))
	}
	return r
}

func (u *User) dropSSHKey(fingerprint string) {
	u.SSHKeys = slices.DeleteFunc(u.SSHKeys, func(k SSHKey) bool { return k.Fingerprint == fingerprint })
}

func addSSHKey(v kv.View, c *UserKey) Result {
	k := c.Key
	if !strings.HasPrefix(k.Fingerprint, "SHA256:") || len(k.Fingerprint) > MaxName ||
		len(k.Type) > MaxName || len(k.Comment) > MaxSSHKeyComment {
		return fail(fabric.Invalid, "an SSH key needs a SHA-256 fingerprint, and a comment of at most %d bytes", MaxSSHKeyComment)
	}
	return changeUser(v, c.User, func(u *User) Result {
		if u.dropSSHKey(k.Fingerprint); len(u.SSHKeys) >= MaxSSHKeys {
			return fail(fabric.NoSpace, "a user can have at most %d SSH keys", MaxSSHKeys)
		}
		u.SSHKeys = append(u.SSHKeys, k)
		return Result{}
	})
}

func removeSSHKey(v kv.View, c *UserKey) Result {
	return changeUser(v, c.User, func(u *User) Result {
		u.dropSSHKey(c.Key.Fingerprint)
		return Result{}
	})
}

func setSMBPassword(v kv.View, p *Password) Result {
	if p.Hash != "" && !isSealed(p.Hash) && (len(p.Hash) != 32 || strings.Trim(p.Hash, "0123456789ABCDEF") != "") {
		return fail(fabric.Invalid, "an NT hash must be 32 upper-case hexadecimal digits")
	}
	return changeUser(v, p.User, func(u *User) Result {
		u.NTHash = p.Hash
		return admitSMBUser(v, u)
	})
}
