package crypt

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/storage"
)

// KMS wraps data keys with master keys that it never reveals. It is called once per data key and process. It returns
// storage errors, of which ErrUnavailable may be retried. It must be safe for concurrent use.
type KMS interface {
	// Wrap encrypts a data key under the current master key, bound to label, into at most 4 KiB. master
	// names that master key in at most 64 letters, digits and hyphens.
	Wrap(ctx context.Context, key []byte, label string) (master string, wrapped []byte, err error)
	// Unwrap decrypts a wrapped key. It returns ErrDenied if there is no such master key, and ErrCorrupt if wrapped is
	// not authentic.
	Unwrap(ctx context.Context, master string, wrapped []byte, label string) ([]byte, error)
}

// MasterKeys is a KMS that reads its keys from a text, such as a file: keys of 64 hexadecimal digits, separated by
// white space. The first wraps, and all unwrap. The text is read at each use, so it may change.
type MasterKeys func() (string, error)

var _ KMS = MasterKeys(nil)

// parse returns at least one key. Its errors never quote the text.
func (m MasterKeys) parse() (keys [][]byte, err error) {
	text, err := m()
	if err != nil {
		return nil, fmt.Errorf("master key: %w: %w", storage.ErrDenied, err)
	}
	for i, word := range strings.Fields(text) {
		key, err := hex.DecodeString(word)
		if err != nil || len(key) != keyLen {
			return nil, fmt.Errorf("master key %d is not %d hexadecimal digits: %w", i+1, 2*keyLen, storage.ErrDenied)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("the master key is empty: %w", storage.ErrDenied)
	}
	return keys, nil
}

func fingerprint(master []byte) string {
	return hex.EncodeToString(derive(master, "spokefs fingerprint")[:8])
}

// Wrap implements KMS.
func (m MasterKeys) Wrap(_ context.Context, key []byte, label string) (string, []byte, error) {
	keys, err := m.parse()
	if err != nil {
		return "", nil, err
	}
	return fingerprint(keys[0]), newGCM(derive(keys[0], "spokefs wrap")).Seal(nil, nil, key, []byte(label)), nil
}

// Unwrap implements KMS.
func (m MasterKeys) Unwrap(_ context.Context, master string, wrapped []byte, label string) ([]byte, error) {
	keys, err := m.parse()
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if fingerprint(k) != master {
			continue
		}
		key, err := newGCM(derive(k, "spokefs wrap")).Open(nil, nil, wrapped, []byte(label))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", storage.ErrCorrupt, err)
		}
		return key, nil
	}
	return nil, fmt.Errorf("the master key with fingerprint %s is needed, and not among the %d given: %w",
		master, len(keys), storage.ErrDenied)
}
