// Package direct lets a spoke node use the hub's bucket itself, with URLs that the hub has signed.
//
// For a read, the hub groups the wanted blobs into ranges of packs (Group), and the node's Reader gets them. For a write, the hub
// registers a pack (Registry), and the node's Writer stores it. Whatever either leaves undone, the caller does through the hub.
//
// A signed URL is a credential, so no error of this package has one. See docs/operate/link.md.
package direct

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"hash"
	"hash/crc32"
	"time"
)

// Lifetime is how long a URL is valid, and so how long a node can still use it after it has lost its grant.
const Lifetime = time.Minute

// ErrCannotSign means that a bucket has no signed URLs, or that its credentials cannot make any.
var ErrCannotSign = errors.New("cannot sign URLs")

// Signer is a storage.Bucket with signed URLs. One in a directory has none. Signing makes no request of the store.
type Signer interface {
	// SignGet returns a URL with which anyone can read n bytes at off of an object for a limited time. Where the store
	// allows it, the URL is valid only with that Range header.
	SignGet(ctx context.Context, key string, off, n int64, lifetime time.Duration) (string, error)
	// PutChecksum returns the cheapest checksum that the store verifies.
	PutChecksum() Algorithm
	// SignPut returns a request with which anyone can create an object for a limited time. It cannot replace one. Where the store
	// allows it, the request is valid only for the object's size and checksum.
	SignPut(ctx context.Context, o Object, lifetime time.Duration) (Upload, error)
}

// URL is a signed URL. It prints without its text.
type URL string

// String implements fmt.Stringer.
func (URL) String() string { return "(signed URL)" }

// Object describes the bytes that a node is about to store.
type Object struct {
	Key       string
	Size      int64
	Algorithm Algorithm
	Sum       []byte
}

// EncodedSum returns the checksum as all stores take it in a header.
func (o Object) EncodedSum() string { return base64.StdEncoding.EncodeToString(o.Sum) }

// Upload is a signed PUT.
type Upload struct {
	URL     URL
	Headers map[string]string
	// Echoed, if not empty, is one of the headers. A store that does not repeat it in its reply has not verified the checksum.
	Echoed string
}

// Algorithm is a kind of checksum. Its values are part of the wire protocol.
type Algorithm string

// The algorithms.
const (
	CRC32C Algorithm = "crc32c"
	MD5    Algorithm = "md5"
)

// New returns nil for an unknown algorithm.
func (a Algorithm) New() hash.Hash {
	switch a {
	case CRC32C:
		return crc32.New(crc32.MakeTable(crc32.Castagnoli))
	case MD5:
		return md5.New()
	}
	return nil
}
