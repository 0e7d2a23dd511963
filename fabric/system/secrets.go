package system

import (
	"encoding/base64"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Commands and records go to the bucket, so they have S3 secrets and the hashes of passwords only in sealed form. Apply never
// opens one. The hub seals each command before it proposes it, and reads the state through Opened.

// Vault encrypts secrets, as identity.Vault does.
type Vault interface {
	Seal(owner, secret string) []byte
	Open(owner string, sealed []byte) string
}

const (
	// sealedPrefix begins a sealed secret. The rest is in base64.
	sealedPrefix = "\x00sealed1:"
	// sealOverhead is how many bytes a Vault adds.
	sealOverhead = 28
)

// Each secret is sealed for one field of one record. Its owner is one of these, and then the record's name.
const (
	ofKey         = "key "
	ofPassword    = "password "
	ofSMBPassword = "smb "
)

func isSealed(secret string) bool { return strings.HasPrefix(secret, sealedPrefix) }

// secretLen returns the length that a secret has once it is opened.
func secretLen(secret string) int {
	if body, ok := strings.CutPrefix(secret, sealedPrefix); ok {
		return base64.RawStdEncoding.DecodedLen(len(body)) - sealOverhead
	}
	return len(secret)
}

func seal(vault Vault, owner, secret string) string {
	if secret == "" {
		return ""
	}
	return sealedPrefix + base64.RawStdEncoding.EncodeToString(vault.Seal(owner, secret))
}

// Sealed returns the command with its secrets sealed, if the cluster version allows that.
func (c Command) Sealed(v kv.View, vault Vault) Command {
	if !feature.Has(Level(v), feature.SealedSecrets) {
		return c
	}
	if c.SetKey != nil {
		c.SetKey = new(*c.SetKey)
		c.SetKey.Secret = seal(vault, ofKey+c.SetKey.Access, c.SetKey.Secret)
	}
	if p := c.SetPassword; p != nil {
		c.SetPassword = &Password{p.User, seal(vault, ofPassword+p.User, p.Hash)}
	}
	if p := c.SetSMBPassword; p != nil {
		c.SetSMBPassword = &Password{p.User, seal(vault, ofSMBPassword+p.User, p.Hash)}
	}
	return c
}

// Opened returns a view in which keys and users have their secrets. One that another authority has sealed is empty.
func Opened(v kv.View, vault Vault) kv.View { return openedView{v, vault} }

type openedView struct {
	kv.View
	vault Vault
}

// secretsOf returns the secrets of a record, by owner.
func secretsOf(record any) map[string]*string {
	switch r := record.(type) {
	case *Key:
		return map[string]*string{ofKey + r.Access: &r.Secret}
	case *User:
		return map[string]*string{ofPassword + r.Name: &r.Password, ofSMBPassword + r.Name: &r.NTHash}
	}
	return nil
}

// openSecrets follows the reading of any record from a view.
func openSecrets(v kv.View, record any) {
	opened, ok := v.(openedView)
	if !ok {
		return
	}
	for owner, secret := range secretsOf(record) { // order does not matter: each is changed by itself
		if body, ok := strings.CutPrefix(*secret, sealedPrefix); ok {
			p, _ := base64.RawStdEncoding.DecodeString(body)
			*secret = opened.vault.Open(owner, p)
		}
	}
}

// Sealing seals a secret that was stored before the cluster version allowed that.
type Sealing struct {
	Owner  string
	Was    string // the CredentialID of the open secret; if it has changed since, nothing happens
	Sealed string
}

// SealingsDue returns a command for each secret that is not sealed yet. v must not be Opened.
func SealingsDue(v kv.View, vault Vault) (due []Command) {
	if !feature.Has(Level(v), feature.SealedSecrets) {
		return nil
	}
	add := func(owner, secret string) {
		if secret != "" && !isSealed(secret) {
			due = append(due, Command{SealSecret: &Sealing{owner, CredentialID(secret), seal(vault, owner, secret)}})
		}
	}
	for k := range Keys(v) {
		add(ofKey+k.Access, k.Secret)
	}
	for u := range Users(v) {
		add(ofPassword+u.Name, u.Password)
		add(ofSMBPassword+u.Name, u.NTHash)
	}
	return due
}

func sealSecret(v kv.View, s *Sealing) Result {
	if !isSealed(s.Sealed) {
		return fail(fabric.Invalid, "the secret is not sealed")
	}
	kind, name, _ := strings.Cut(s.Owner, " ")
	if kind+" " == ofKey {
		replaceSecret[Key](v, kindKey, name, s)
	} else {
		replaceSecret[User](v, kindUser, name, s)
	}
	return Result{}
}

func replaceSecret[T any](v kv.View, kind byte, name string, s *Sealing) {
	r, ok := get[T](v, kind, name)
	if secret := secretsOf(&r)[s.Owner]; ok && secret != nil && CredentialID(*secret) == s.Was {
		*secret = s.Sealed
		v.Set(key(kind, name), encode(r))
	}
}

// KeysWithoutSecret returns the S3 keys whose secrets another authority has sealed. v must be Opened.
func KeysWithoutSecret(v kv.View) (names []string) {
	for k := range Keys(v) {
		if k.Secret == "" {
			names = append(names, k.Access)
		}
	}
	return names
}
