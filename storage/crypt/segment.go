package crypt

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
)

// The format of docs/formats/encryption.md, in bytes.
const (
	magic      = "SPC\x01"
	keyLen     = 32
	segmentLen = 16 << 10
	headLen    = 20
	payloadLen = segmentLen - headLen - 12 - 16 // nonce and tag
)

// segment is segmentLen bytes of an object. Its header can be trusted only after it has been decrypted.
type segment []byte

func (s segment) known() bool   { return string(s[:4]) == magic }
func (s segment) keyID() uint64 { return binary.BigEndian.Uint64(s[4:]) }
func (s segment) size() int64   { return int64(binary.BigEndian.Uint64(s[12:])) }

// open decrypts the nth segment of an object into dst's capacity. It reports false if the segment is not authentic.
func (s segment) open(gcm cipher.AEAD, n int64, dst []byte) bool {
	_, err := gcm.Open(dst[:0], nil, s[headLen:], associated(s, n))
	return err == nil
}

// associated binds a segment to its head and its place.
func associated(head []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(head[:headLen:headLen], uint64(n))
}

func segmentsFor(size int) int { return max(1, (size+payloadLen-1)/payloadLen) }

// seal appends a whole encrypted object to out. It pads the last segment, so that a reader need not know which
// one that is.
func seal(out []byte, gcm cipher.AEAD, keyID uint64, body []byte) []byte {
	head := binary.BigEndian.AppendUint64([]byte(magic), keyID)
	head = binary.BigEndian.AppendUint64(head, uint64(len(body)))
	for n := range segmentsFor(len(body)) {
		plain := body[n*payloadLen:]
		if len(plain) < payloadLen {
			plain = append(make([]byte, 0, payloadLen), plain...)
		}
		out = gcm.Seal(append(out, head...), nil, plain[:payloadLen], associated(head, int64(n)))
	}
	return out
}

// derive makes a key for one purpose from a random secret.
func derive(secret []byte, purpose string) []byte {
	return must(hkdf.Expand(sha256.New, secret, purpose, keyLen))
}

func newGCM(key []byte) cipher.AEAD {
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(key))))
}

// must is for calls that fail only for a key length other than keyLen.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
