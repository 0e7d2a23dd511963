// Package password hashes passwords with Argon2id, in the PHC string format.
package password

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
)

// Limits of a password's length.
const (
	MinCharacters = 12
	MaxBytes      = 1024
)

const (
	passes, memoryKiB, lanes = 2, 19456, 1
	// header states the parameters above, so that a later release can raise them and still check these hashes.
	header = "$argon2id$v=19$m=19456,t=2,p=1$"
)

// running limits the hashes that are computed at once, and with them the memory and CPU that sign-ins can take.
var running = make(chan struct{}, 2)

func derive(ctx context.Context, password string, salt []byte) (string, error) {
	select {
	case running <- struct{}{}:
		defer func() { <-running }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	key := argon2.IDKey([]byte(password), salt, passes, memoryKiB, lanes, 32)
	return header + base64.RawStdEncoding.EncodeToString(salt) + "$" + base64.RawStdEncoding.EncodeToString(key), nil
}

// Check returns an error if a password is too short or too long.
func Check(password string) error {
	if utf8.RuneCountInString(password) < MinCharacters || len(password) > MaxBytes {
		return fmt.Errorf("a password must have at least %d characters and at most %d bytes", MinCharacters, MaxBytes)
	}
	return nil
}

// Hash returns the salted hash of a password that passes Check.
func Hash(ctx context.Context, password string) (string, error) {
	if err := Check(password); err != nil {
		return "", err
	}
	salt := make([]byte, 16)
	rand.Read(salt)
	return derive(ctx, password, salt)
}

// Matches reports whether hash is that of password. An empty or malformed hash matches nothing, and takes as long.
func Matches(ctx context.Context, hash, password string) (bool, error) {
	encodedSalt, _, _ := strings.Cut(strings.TrimPrefix(hash, header), "$")
	salt, _ := base64.RawStdEncoding.DecodeString(encodedSalt)
	got, err := derive(ctx, password, salt)
	return err == nil && subtle.ConstantTimeCompare([]byte(got), []byte(hash)) == 1, err
}
