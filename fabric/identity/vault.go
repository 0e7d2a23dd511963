package identity

import (
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
)

// Vault encrypts short secrets with a key of the authority, so that a copy of the hub's state does not reveal them. Equal inputs
// give equal results. It is safe for concurrent use.
type Vault struct {
	aead     cipher.AEAD
	nonceKey []byte
}

// Vault returns the authority's vault.
func (ca *CA) Vault() *Vault {
	return &Vault{newAEAD(ca.derive("spokefs secrets 1")), ca.derive("spokefs nonces of secrets 1")}
}

// Seal encrypts a secret that belongs to owner, which has no NUL. The result is 28 bytes longer.
func (v *Vault) Seal(owner, secret string) []byte {
	mac := hmac.New(sha256.New, v.nonceKey)
	mac.Write([]byte(owner + "\x00" + secret))
	nonce := mac.Sum(nil)[:v.aead.NonceSize()]
	return v.aead.Seal(nonce, nonce, []byte(secret), []byte(owner))
}

// Open undoes Seal. It returns "" for a secret of another owner or authority.
func (v *Vault) Open(owner string, sealed []byte) string {
	n := v.aead.NonceSize()
	if len(sealed) < n {
		return ""
	}
	secret, _ := v.aead.Open(nil, sealed[:n], sealed[n:], []byte(owner))
	return string(secret)
}
