package identity

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
)

// DiskKey derives the 32-byte key of a node's disk from the authority's private key (docs/internals/formats/spoke-encryption.md).
// So every hub node, and a hub that is restored from any backup, computes the same one.
func (ca *CA) DiskKey(p Peer, salt []byte) ([]byte, error) {
	secret, err := ca.key.Bytes()
	if err != nil {
		return nil, err
	}
	return hkdf.Key(sha256.New, secret, salt, "spokefs disk key 1 "+p.SessionName(), 32)
}

// PromotionProof returns what shows that a hub with this authority has had so many promotions. Only a hub can make it, so
// no spoke can stop one with a false claim. Those of later promotions are greater as strings.
func (ca *CA) PromotionProof(number uint64) (string, error) {
	secret, err := ca.key.Bytes()
	if err != nil {
		return "", err
	}
	tag, err := hkdf.Key(sha256.New, secret, nil, fmt.Sprint("spokefs promotion 1 ", number), 16)
	return fmt.Sprintf("%016x-%x", number, tag), err
}
