package identity

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// TokenPrefix identifies a token and its version (docs/internals/formats/token.md).
const TokenPrefix = "spokefs-join-v1."

// Limits of tokens, in bytes.
const (
	SecretLen = 24 // of the secret of a new token: 192 bits
	minSecret = 16
	maxToken  = 4 << 10
)

// Token lets its bearer join as a node of Spoke. It has the hub's address, the authority to trust, and a secret whose
// hash the hub stores.
type Token struct {
	Hub    string   // host:port
	Spoke  string   // the spoke it is for
	Secret []byte   // at least 16 random bytes
	Pin    [32]byte // SHA-256 of the authority's certificate
}

type tokenJSON struct {
	Hub    string `json:"hub"`
	Spoke  string `json:"spoke"`
	Secret []byte `json:"secret"`
	Pin    []byte `json:"ca"`
}

// NewToken returns a token with a new secret. It returns Invalid if hub is not host:port or spoke is not a valid name.
func NewToken(hub, spoke string, pin [32]byte) (Token, error) {
	t := Token{Hub: hub, Spoke: spoke, Secret: make([]byte, SecretLen), Pin: pin}
	if _, err := rand.Read(t.Secret); err != nil {
		return Token{}, failed("new token", fabric.Internal, err)
	}
	if err := t.check(); err != nil {
		return Token{}, failed("new token", fabric.Invalid, err)
	}
	return t, nil
}

func (t Token) check() error {
	if host, port, err := net.SplitHostPort(t.Hub); err != nil || host == "" || port == "" {
		return errors.New("the hub's address is not host:port")
	}
	if !validName(t.Spoke) {
		return fmt.Errorf("spoke %q is not a name", t.Spoke)
	}
	if len(t.Secret) < minSecret {
		return errors.New("the secret is too short")
	}
	return nil
}

// Text returns the form in which a token is given to a node. It is a secret.
func (t Token) Text() string {
	p, _ := json.Marshal(tokenJSON{t.Hub, t.Spoke, t.Secret, t.Pin[:]}) // cannot fail
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(p)
}

// String hides the secret, so that a token in a log does no harm.
func (t Token) String() string { return "join token of " + t.Spoke + " at " + t.Hub }

// ParseToken parses the result of Text, ignoring surrounding spaces. It returns Invalid for anything else, without
// quoting it.
func ParseToken(s string) (Token, error) {
	bad := func(err error) (Token, error) { return Token{}, failed("parse token", fabric.Invalid, err) }
	s = strings.TrimSpace(s)
	body, ok := strings.CutPrefix(s, TokenPrefix)
	if !ok || len(s) > maxToken {
		return bad(errors.New("it does not start with " + TokenPrefix + " or is too long"))
	}
	p, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if err != nil {
		return bad(errors.New("it is cut off or altered"))
	}
	d := json.NewDecoder(bytes.NewReader(p))
	d.DisallowUnknownFields()
	var j tokenJSON
	if err := d.Decode(&j); err != nil || d.More() || len(j.Pin) != 32 {
		return bad(errors.New("it is cut off or altered"))
	}
	t := Token{Hub: j.Hub, Spoke: j.Spoke, Secret: j.Secret, Pin: [32]byte(j.Pin)}
	if err := t.check(); err != nil {
		return bad(err)
	}
	return t, nil
}

// HashSecret returns the hash under which the hub stores a token.
func HashSecret(secret []byte) [32]byte { return sha256.Sum256(secret) }
