package identity

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// An unencrypted bucket gets the authority only in sealed form, which the recovery key opens (docs/internals/formats/recovery-key.md).

const (
	// sealedFile has the authority's certificate and its sealed key. An authority that was replaced keeps a file that begins with
	// replacedPrefix, in case its recovery key turns up.
	sealedFile     = "sealed.pem"
	replacedPrefix = "replaced-"
	sealedBlock    = "SPOKEFS SEALED KEY V1"

	recoveryKeyPrefix = "spokefs-recovery-v1."
)

// RecoveryKey opens a sealed authority. It is of no use without the bucket.
type RecoveryKey [32]byte

// RecoveryKey derives the key from the authority's own, so that every hub node has it.
func (ca *CA) RecoveryKey() RecoveryKey { return RecoveryKey(ca.derive("spokefs recovery key 1")) }

func (ca *CA) derive(purpose string) []byte {
	secret, _ := ca.key.Bytes()                              // it fails only for a key that decode refuses
	key, _ := hkdf.Key(sha256.New, secret, nil, purpose, 32) // it fails only for other lengths
	return key
}

// Text returns the form in which the operator keeps the key.
func (k RecoveryKey) Text() string {
	return recoveryKeyPrefix + base64.RawURLEncoding.EncodeToString(k[:])
}

// ParseRecoveryKeys parses results of Text that white space separates. Its error does not quote them.
func ParseRecoveryKeys(text string) (keys []RecoveryKey, _ error) {
	for word := range strings.FieldsSeq(text) {
		body, ok := strings.CutPrefix(word, recoveryKeyPrefix)
		p, err := base64.RawURLEncoding.Strict().DecodeString(body)
		if !ok || err != nil || len(p) != len(RecoveryKey{}) {
			return nil, failed("parse recovery key", fabric.Invalid,
				fmt.Errorf("each line must be %s and 43 more characters", recoveryKeyPrefix))
		}
		keys = append(keys, RecoveryKey(p))
	}
	return keys, nil
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)  // it fails only for other lengths
	aead, _ := cipher.NewGCM(block) // it fails only for other ciphers
	return aead
}

// onlyNonce is safe because a recovery key seals nothing but the key that it is derived from.
var onlyNonce [12]byte

// saveSealed makes sure that the directory has the authority in sealed form.
func (ca *CA) saveSealed(dir disk.Dir) error {
	der, err := x509.MarshalECPrivateKey(ca.key)
	if err != nil {
		return err
	}
	key := ca.RecoveryKey()
	p := slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: ca.cert.Raw}),
		pem.EncodeToMemory(&pem.Block{Type: sealedBlock, Bytes: newAEAD(key[:]).Seal(nil, onlyNonce[:], der, ca.cert.Raw)}))
	if old, _ := read(dir, sealedFile); bytes.Equal(old, p) {
		return nil
	}
	return replace(dir, sealedFile, p)
}

// sealedCA is the content of a sealedFile.
type sealedCA struct {
	cert *x509.Certificate
	key  []byte
}

func readSealed(dir disk.Dir, name string) (s sealedCA, _ error) {
	p, err := read(dir, name)
	if err != nil {
		return s, err
	}
	cert, p := pem.Decode(p)
	key, _ := pem.Decode(p)
	if cert == nil || key == nil || key.Type != sealedBlock {
		return s, failed("read "+name, fabric.Corrupt, errors.New("it is damaged, or of a later release"))
	}
	s.key = key.Bytes
	s.cert, err = x509.ParseCertificate(cert.Bytes)
	return s, err
}

// open returns nil unless one of the keys fits.
func (s sealedCA) open(keys []RecoveryKey) *ecdsa.PrivateKey {
	for _, k := range keys {
		if der, err := newAEAD(k[:]).Open(nil, onlyNonce[:], s.key, s.cert.Raw); err == nil {
			key, _ := x509.ParseECPrivateKey(der)
			return key
		}
	}
	return nil
}

// ErrSealed means that an authority is there only in sealed form, and that none of the recovery keys opens it.
var ErrSealed = errors.New("the hub's authority is sealed with another recovery key")

// Unseal prepares a directory from a backup for OpenCA. It does nothing to one that has an open authority, or none.
func Unseal(dir disk.Dir, keys []RecoveryKey) error {
	if _, err := dir.Stat(KeyFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s, err := readSealed(dir, sealedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return s.unsealInto(dir, keys)
}

// UnsealReplaced goes back to an authority that ReplaceSealed has replaced. It is for a directory that Unseal cannot open.
func UnsealReplaced(dir disk.Dir, keys []RecoveryKey) error {
	entries, err := dir.List()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if s, err := readSealed(dir, e.Name); err == nil && strings.HasPrefix(e.Name, replacedPrefix) && s.open(keys) != nil {
			if _, err := setAside(dir); err != nil {
				return err
			}
			return s.unsealInto(dir, keys)
		}
	}
	return ErrSealed
}

func (s sealedCA) unsealInto(dir disk.Dir, keys []RecoveryKey) error {
	key := s.open(keys)
	if key == nil {
		return ErrSealed
	}
	p, err := encode(key, s.cert.Raw)
	if err != nil {
		return err
	}
	return replace(dir, KeyFile, p)
}

// setAside keeps the sealed authority under another name, and returns its certificate.
func setAside(dir disk.Dir) (*x509.Certificate, error) {
	s, err := readSealed(dir, sealedFile)
	if err != nil {
		return nil, err
	}
	p, err := read(dir, sealedFile)
	if err != nil {
		return nil, err
	}
	pin := sha256.Sum256(s.cert.Raw)
	return s.cert, replace(dir, replacedPrefix+hex.EncodeToString(pin[:8])+".pem", p)
}

// ReplaceSealed creates an authority in place of one that cannot be opened. Nodes must join again, and may keep their data.
func ReplaceSealed(dir disk.Dir) error {
	old, err := setAside(dir)
	if err != nil {
		return err
	}
	ca, err := makeCA(dir, domainOf(old), lineage(old))
	if err != nil {
		return err
	}
	return ca.saveSealed(dir)
}

// CheckDomain refuses a domain that the authority in a directory was not created for. It also works for a sealed one.
func CheckDomain(dir disk.Dir, domain string) error {
	if _, err := dir.Stat(KeyFile); errors.Is(err, fs.ErrNotExist) {
		if s, err := readSealed(dir, sealedFile); !errors.Is(err, fs.ErrNotExist) {
			if err != nil {
				return err
			}
			return checkDomain(s.cert, domain)
		}
	}
	_, err := OpenCA(dir, domain)
	return err
}

// lineage identifies a hub across the replacements of its authority. It is the pin of the first one, in hexadecimal.
func lineage(authority *x509.Certificate) string {
	if first := authority.Subject.OrganizationalUnit; len(first) == 1 {
		return first[0]
	}
	pin := sha256.Sum256(authority.Raw)
	return hex.EncodeToString(pin[:])
}
