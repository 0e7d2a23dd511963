package storage

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
)

// Limits of blobs.
const (
	MaxRaw    = 4 << 20         // bytes of a blob, not compressed
	MaxFrame  = MaxRaw + 64<<10 // bytes of a message that carries one
	RefLen    = 36              // bytes of an encoded Ref
	MaxBatch  = 4096            // refs in one Fetch, Put or Missing
	MaxKeyLen = 512             // bytes of an object's key
)

// Errors of Bucket and transfer.Blobs, for use with errors.Is. Any other error is unexpected.
var (
	ErrNotExist    = errors.New("does not exist")
	ErrExist       = errors.New("exists already with other content")
	ErrCorrupt     = errors.New("content does not match its name")
	ErrUnavailable = errors.New("store unavailable")
	ErrNoSpace     = errors.New("no space")
	ErrDenied      = errors.New("refused")
	ErrInvalid     = errors.New("invalid")
	// ErrNoCredentials accompanies ErrUnavailable if a client could not find or renew its credentials.
	ErrNoCredentials = errors.New("no valid credentials")
)

// Ref names content: keyed BLAKE3-256 of the raw bytes, and their count. The zero Ref names
// nothing (a hole, an empty file). An External one names a part of an imported object.
type Ref struct {
	Sum [32]byte
	Len uint32
}

// IsZero reports whether r names nothing.
func (r Ref) IsZero() bool { return r == Ref{} }

// String returns a short form for logs: the first bytes of the sum, and the length.
func (r Ref) String() string { return fmt.Sprintf("%s+%d", hex.EncodeToString(r.Sum[:8]), r.Len) }

// Append encodes r in RefLen bytes: sum, length little endian.
func (r Ref) Append(dst []byte) []byte {
	dst = append(dst, r.Sum[:]...)
	return append(dst, byte(r.Len), byte(r.Len>>8), byte(r.Len>>16), byte(r.Len>>24))
}

// DecodeRef reads what Append wrote; ok is false if p is shorter than RefLen.
func DecodeRef(p []byte) (r Ref, ok bool) {
	if len(p) < RefLen {
		return Ref{}, false
	}
	copy(r.Sum[:], p)
	p = p[32:]
	r.Len = uint32(p[0]) | uint32(p[1])<<8 | uint32(p[2])<<16 | uint32(p[3])<<24
	return r, true
}

// Form says how a blob's bytes are stored and shipped. The values are part of stored formats.
type Form uint8

// The forms.
const (
	Raw    Form = 1
	Zstd   Form = 2 // one zstd frame
	Planes Form = 3 // the bytes of numbers, set apart and entropy-coded
)

// IsStored reports whether a pack may have blobs of this form. Others exist only on the link.
func (f Form) IsStored() bool { return f >= Raw && f <= Planes }

// Kind distinguishes chunks from manifest nodes. Their digests use different keys, so their Refs never collide. The
// values are part of stored formats.
type Kind uint8

// The kinds.
const (
	Chunk Kind = 1
	Node  Kind = 2
)

// Blob is a chunk or manifest node as it is stored and shipped.
type Blob struct {
	Ref  Ref
	Kind Kind
	Form Form
	Data []byte
}

// Class is the priority of a transfer; lower goes first.
type Class uint8

// The classes, in order of priority.
const (
	Demand Class = iota
	ReadAhead
	Upload
	Prefetch
	Scrub
	Classes = 5
)

// String is the class's name in metrics.
func (c Class) String() string {
	return [...]string{"demand", "readahead", "upload", "prefetch", "scrub"}[c]
}

// Object is one entry of a Bucket's listing.
type Object struct {
	Key  string
	Size int64 // bytes that it takes in the store
}

// Bucket stores objects under keys that are written once. It must be safe for concurrent use.
type Bucket interface {
	// Put durably stores body under a new key. Repeating it with the same bytes succeeds, so that an ambiguous reply
	// can be retried. With other bytes it returns ErrExist.
	Put(ctx context.Context, key string, body []byte) error
	// Get fills p from offset off of an object. It returns ErrCorrupt if the object is too short, and ErrNotExist if it
	// is missing.
	Get(ctx context.Context, key string, off int64, p []byte) error
	// Size returns the object's length, or ErrNotExist.
	Size(ctx context.Context, key string) (int64, error)
	// Delete removes an object. It succeeds if the object is already gone.
	Delete(ctx context.Context, key string) error
	// List returns objects whose key starts with prefix and is greater than after, in byte order.
	List(ctx context.Context, prefix, after string) iter.Seq2[Object, error]
}

// SizeOf returns the bytes of the blobs' data, as it is sent and stored.
func SizeOf(blobs []Blob) (bytes int) {
	for i := range blobs {
		bytes += len(blobs[i].Data)
	}
	return bytes
}
