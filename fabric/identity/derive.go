package identity

import (
	"crypto/hkdf"
	"crypto/sha256"
)

// DiskKey derives the 32-byte key of a node's disk from the authority's private key (docs/formats/spoke-encryption.md).
// So every hub node, and a hub that is restored from any backup, computes the same one.
func (ca *CA) DiskKey(p Peer, salt []byte) ([]byte, error) {
	secret, err := ca.key.Bytes()
	if err != nil {
		return nil, err
	}
	return hkdf.Key(sha256.New, secret, salt, "spokefs disk key 1 "+p.SessionName(), 32)
}
