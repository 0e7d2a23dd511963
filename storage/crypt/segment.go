package crypt

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"net"
	"slices"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// The format of docs/internals/formats/encryption.md, in bytes.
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

// seal returns a whole encrypted object in a buffer of bufpool. It pads the last segment, so that a reader need not know which
// one that is.
func seal(gcm cipher.AEAD, keyID uint64, parts ...[]byte) *[]byte {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	head := binary.BigEndian.AppendUint64([]byte(magic), keyID)
	head = binary.BigEndian.AppendUint64(head, uint64(size))
	object := bufpool.Get(segmentsFor(size) * segmentLen)
	out, rest, joined := (*object)[:0], net.Buffers(slices.Clone(parts)), make([]byte, payloadLen)
	for n := range segmentsFor(size) {
		plain := joined
		if len(rest) > 0 && len(rest[0]) >= payloadLen {
			plain, rest[0] = rest[0][:payloadLen], rest[0][payloadLen:]
		} else {
			filled, _ := rest.Read(joined)
			clear(joined[filled:])
		}
		out = gcm.Seal(append(out, head...), nil, plain, associated(head, int64(n)))
	}
	return object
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
