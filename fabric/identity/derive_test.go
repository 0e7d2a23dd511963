package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/hex"
	"testing"
)

// A change of the derivation would make all encrypted disks unreadable.
func TestDiskKeyNeverChanges(t *testing.T) {
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{1}, 32))
	if err != nil {
		t.Fatal(err)
	}
	key, err := (&CA{key: private}).DiskKey(Peer{Spoke: "west", Node: "n1"}, bytes.Repeat([]byte{7}, 32))
	if got := hex.EncodeToString(key); err != nil || got != "90deacc7a96baf0f4405975b2e26893f0d76a8ff5b9d7150103fc2c54288fc66" {
		t.Errorf("%s, %v", got, err)
	}
}
