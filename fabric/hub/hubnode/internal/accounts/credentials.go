package accounts

import (
	"bytes"
	"context"
	"crypto/rsa"
	"encoding/base32"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/system"
)

const minRSABits = 2048

// parseSSHKey reads one line in the format of authorized_keys. Options are refused, because they would not be enforced.
func parseSSHKey(text string) (system.SSHKey, error) {
	key, comment, options, rest, err := ssh.ParseAuthorizedKey([]byte(text))
	switch {
	case err != nil:
		return system.SSHKey{}, errors.New("want a public key in OpenSSH's format, such as the content of ~/.ssh/id_ed25519.pub")
	case len(bytes.TrimSpace(rest)) > 0:
		return system.SSHKey{}, errors.New("give one key at a time")
	case len(options) > 0:
		return system.SSHKey{}, fmt.Errorf("key options are not supported, got %.40q", options[0])
	case key.Type() == "ssh-dss" || strings.Contains(key.Type(), "-cert-"):
		return system.SSHKey{}, fmt.Errorf("keys of type %s are not supported", key.Type())
	}
	if c, ok := key.(ssh.CryptoPublicKey); ok {
		if k, ok := c.CryptoPublicKey().(*rsa.PublicKey); ok && k.N.BitLen() < minRSABits {
			return system.SSHKey{}, fmt.Errorf("an RSA key must have at least %d bits, got %d", minRSABits, k.N.BitLen())
		}
	}
	comment = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, comment)
	comment = strings.ToValidUTF8(comment[:min(len(comment), system.MaxSSHKeyComment)], "")
	return system.SSHKey{Fingerprint: ssh.FingerprintSHA256(key), Type: key.Type(), Comment: comment}, nil
}

// SSHKeys implements ops.Node.
func (a Admin) SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error) {
	op := "list the SSH keys of user " + user
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return nil, err
	}
	defer done()
	u, ok := system.GetUser(v, user)
	if !ok || !adminop.Visible(ctx, u.Tenant) {
		return nil, &fabric.Error{Op: op, Code: fabric.NotExist}
	}
	return append([]system.SSHKey{}, u.SSHKeys...), nil
}

// AddSSHKey implements ops.Node.
func (a Admin) AddSSHKey(ctx context.Context, r admin.SSHKeyRequest) (system.SSHKey, error) {
	op := "add an SSH key of user " + r.User
	key, err := parseSSHKey(r.Key)
	if err != nil {
		return key, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	return key, a.hub.SetAccount(ctx, op, system.Command{AddSSHKey: &system.UserKey{User: r.User, Key: key}}, true)
}

// RemoveSSHKey implements ops.Node.
func (a Admin) RemoveSSHKey(ctx context.Context, name admin.SSHKeyName) error {
	op := fmt.Sprintf("remove SSH key %s of user %s", name.Fingerprint, name.User)
	all, err := a.SSHKeys(ctx, name.User)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(k system.SSHKey) bool { return k.Fingerprint == name.Fingerprint })
	if i < 0 {
		return &fabric.Error{Op: op, Code: fabric.NotExist}
	}
	return a.hub.SetAccount(ctx, op, system.Command{RemoveSSHKey: &system.UserKey{User: name.User, Key: all[i]}}, true)
}

// SetSMBPassword generates a password and returns it, or removes the user's. Only its NT hash is stored.
func (a Admin) SetSMBPassword(ctx context.Context, r admin.SMBPasswordRequest) (p admin.SMBPassword, err error) {
	op := "set the SMB password of user " + r.User
	change := system.Password{User: r.User}
	if err := a.hub.Only(op); err != nil {
		return p, err
	}
	if !r.Remove {
		p.Password = strings.ToLower(base32.StdEncoding.EncodeToString(a.hub.RandomBytes("SMB password", 15)))
		change.Hash = password.NTHash(p.Password)
	}
	return p, a.hub.SetAccount(ctx, op, system.Command{SetSMBPassword: &change}, true)
}
