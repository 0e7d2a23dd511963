package system

import (
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/internal/golden"
)

// markingVault puts its letter before a secret, and opens only what has it.
type markingVault string

func (m markingVault) Seal(_, secret string) []byte {
	return []byte(strings.Repeat(string(m), sealOverhead) + secret)
}

func (m markingVault) Open(_ string, sealed []byte) string {
	if secret, ok := strings.CutPrefix(string(sealed), strings.Repeat(string(m), sealOverhead)); ok {
		return secret
	}
	return ""
}

func TestOnlyAnOpenedSecretIsServed(t *testing.T) {
	v, vault := seeded(t), markingVault("a")
	setKey := func(access, secret string) Result {
		return do(t, v, Command{SetKey: &Key{Access: access, Secret: secret}}.Sealed(v, vault))
	}
	want(t, setKey("EARLY", "an early secret"), fabric.OK)
	want(t, setKey("CHANGED", "an early secret"), fabric.OK)
	want(t, do(t, v, Command{Raise: feature.Newest}), fabric.OK)
	due := SealingsDue(v, vault)
	want(t, setKey("CHANGED", "a later secret"), fabric.OK)
	want(t, setKey("SHORT", "1234567"), fabric.Invalid)
	want(t, setKey("LONG", strings.Repeat("x", 128)), fabric.OK)
	var encoded []byte
	for _, c := range due {
		want(t, do(t, v, c), fabric.OK)
		encoded = append(append(encoded, c.Encode()...), '\n')
	}
	golden.Format(t, "testdata/sealing-v1.golden", encoded)
	for access, secret := range map[string]string{"EARLY": "an early secret", "CHANGED": "a later secret"} {
		if k, _ := GetKey(Opened(v, vault), access); k.Secret != secret {
			t.Errorf("%s has the secret %q", access, k.Secret)
		}
	}
	if due, served := SealingsDue(v, vault), append(ServedKeys(v, 1), ServedKeys(Opened(v, markingVault("b")), 1)...); len(due)+len(served) > 0 {
		t.Errorf("not sealed: %v; served without the vault: %v", due, served)
	}
}
