package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
)

func TestRecoveryKeysAndSealedSecretsNeverChange(t *testing.T) {
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{1}, 32))
	if err != nil {
		t.Fatal(err)
	}
	ca := &CA{key: private}
	sealed := ca.Vault().Seal("key JOBS", "a long secret")
	golden.Format(t, "testdata/recovery-key-v1.golden", fmt.Appendf(nil, "%s\n%x\n", ca.RecoveryKey().Text(), sealed))
	if own, other := ca.Vault().Open("key JOBS", sealed), ca.Vault().Open("key MINE", sealed); own != "a long secret" || other != "" {
		t.Errorf("opened as %q, and for another owner as %q", own, other)
	}
}

// The golden file has a recovery key, and then the authority that it opens.
func TestASealedAuthorityOpens(t *testing.T) {
	dir := newDir(t)
	ca, err := OpenCA(dir, "example.org")
	if err != nil {
		t.Fatal(err)
	}
	const file = "testdata/sealed-authority-v1.golden"
	if _, err := os.Stat(file); err != nil {
		golden.File(t, file, append([]byte(ca.RecoveryKey().Text()+"\n"), mustRead(t, dir, sealedFile)...))
	}
	stored, _ := os.ReadFile(file)
	text, sealed, _ := bytes.Cut(stored, []byte("\n"))
	dir = newDir(t)
	keys, err := ParseRecoveryKeys("\r\n" + ca.RecoveryKey().Text() + "\r\n\r\n " + string(text))
	if err := errors.Join(err, replace(dir, sealedFile, sealed)); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenCA(dir, "example.org"); err == nil || !errors.Is(Unseal(dir, keys[:1]), ErrSealed) {
		t.Fatal("it opens without its key")
	}
	if err := Unseal(dir, keys); err != nil {
		t.Fatal(err)
	}
	if ca, err = OpenCA(dir, "example.org"); err != nil || ca.RecoveryKey() != keys[1] || !bytes.Equal(mustRead(t, dir, sealedFile), sealed) {
		t.Errorf("it opens as another authority: %v", err)
	}
	if _, err := ParseRecoveryKeys(string(text[:len(text)-1])); err == nil {
		t.Error("a key that is cut off is accepted")
	}
}
