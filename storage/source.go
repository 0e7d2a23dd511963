package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"time"
)

// ErrChanged says that an object of a Source is no longer the version that was asked for.
var ErrChanged = errors.New("the imported object was changed or deleted at its source; " +
	"for the new version, open the file again or repeat 'spokefs import'")

// ErrArchived means that an object must be restored from an archive storage class before it can be read.
var ErrArchived = errors.New("the object is archived in its bucket")

// Source is a bucket to import from. We only read it, and its objects may change at any time. It must be safe for
// concurrent use.
type Source interface {
	// List returns the next objects whose key starts with prefix and is greater than after, in byte
	// order. more says that others may follow; then the page is not empty. It is false only at the end of a whole Listing.
	List(ctx context.Context, prefix, after string) (page []SourceObject, more bool, err error)
	// Get fills p from offset off of the object that has that ETag, or fails with ErrChanged.
	Get(ctx context.Context, key, etag string, off int64, p []byte) error
}

// SourceObject is one entry of a Source's listing.
type SourceObject struct {
	Key      string
	ETag     string
	Size     int64
	Modified time.Time
	Archived bool // it is in an archive storage class
}

// ObjectID names one version of one imported object, for ever.
type ObjectID [16]byte

// Address names a blob of an imported object by its position. It has no digest, because nobody has read it yet
// (docs/internals/formats/external.md).
type Address struct {
	Object ObjectID
	Height uint8  // 0 for a chunk; otherwise a manifest node of level Height−1
	Index  uint32 // among the blobs of that height
}

// externalMark ends the Sum of an external Ref. A real digest ends like this with probability 2⁻⁸⁸.
const externalMark = "\x00external\x00\x01"

// Ref returns the external Ref of the blob at a, which has n bytes.
func (a Address) Ref(n uint32) Ref {
	r := Ref{Len: n}
	copy(r.Sum[:], a.Object[:])
	r.Sum[16] = a.Height
	binary.BigEndian.PutUint32(r.Sum[17:], a.Index)
	copy(r.Sum[21:], externalMark)
	return r
}

// External reports whether r holds an Address instead of a digest. Such a blob is never in a pack.
func (r Ref) External() bool { return string(r.Sum[21:]) == externalMark }

// Address returns the address in an external Ref.
func (r Ref) Address() Address {
	return Address{Object: ObjectID(r.Sum[:16]), Height: r.Sum[16], Index: binary.BigEndian.Uint32(r.Sum[17:])}
}
