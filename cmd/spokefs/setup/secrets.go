package setup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/internal/atomicfile"
)

// Secret holds a token and what belongs to it, by key.
type Secret = map[string][]byte

// The keys of a Secret.
const (
	keyToken     = "token"
	keyAuthority = "ca.crt"  // the hub's certificate authority, in PEM
	keyName      = "name"    // of an API token
	keyExpires   = "expires" // RFC 3339
	keyRequest   = "request" // a digest of what the token was created for
	keyRecovery  = "recovery-key"
)

// secretKeys is in the order of writing: a Secret counts as current only once its last keys are there.
var secretKeys = []string{keyRecovery, keyAuthority, keyToken, keyName, keyExpires, keyRequest}

// SecretStore is where a hub leaves tokens for other programs.
type SecretStore interface {
	Read(ctx context.Context, name string) (Secret, error)
	Write(ctx context.Context, name string, s Secret) error
}

// needsRenewal reports whether a Secret is empty, was made for another request, or has used half of its lifetime.
func needsRenewal(s Secret, request string, ttl time.Duration, now time.Time) bool {
	expires, err := time.Parse(time.RFC3339, string(s[keyExpires]))
	return err != nil || len(s[keyToken]) == 0 || string(s[keyRequest]) != request || expires.Sub(now) < ttl/2
}

// SecretDir is a SecretStore with a directory for each Secret and a file for each key, as in a mounted Kubernetes Secret.
type SecretDir string

// Read implements SecretStore. A Secret that does not exist is empty.
func (d SecretDir) Read(_ context.Context, name string) (Secret, error) {
	s := Secret{}
	for _, key := range secretKeys {
		value, err := os.ReadFile(filepath.Join(string(d), name, key))
		if err == nil {
			s[key] = value
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return s, nil
}

// Write implements SecretStore. Only the owner can read the files, and each is replaced atomically.
func (d SecretDir) Write(_ context.Context, name string, s Secret) error {
	dir := filepath.Join(string(d), name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, key := range secretKeys {
		if value, ok := s[key]; ok {
			if err := atomicfile.Write(filepath.Join(dir, key), value, 0o600); err != nil {
				return err
			}
		}
	}
	return syncDir(dir)
}
