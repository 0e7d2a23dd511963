// Package plain describes ordinary objects that stand for files: the stores that hold them, and the metadata with their
// owners, modes and times (docs/internals/formats/export.md). Exports write them, and imports read them.
package plain

import (
	"context"

	"github.com/spokefs/spokefs/storage"
)

// Object is an object with its user metadata, whose names are in lower case.
type Object struct {
	storage.SourceObject
	Metadata map[string]string
}

// Describer is a source that also has its objects' metadata.
type Describer interface {
	// Describe returns an object, or storage.ErrNotExist.
	Describe(ctx context.Context, key string) (Object, error)
}

// Store is a bucket that others may write too. A change whose condition does not hold fails with storage.ErrExist.
// The store verifies a checksum of all that it is sent. It is safe for concurrent use.
type Store interface {
	storage.Source
	Describer
	// Put writes an object in one request.
	Put(ctx context.Context, h Header, body []byte) error
	// Begin starts to write an object in parts.
	Begin(ctx context.Context, h Header) (Upload, error)
	// Remove deletes an object if it has that ETag.
	Remove(ctx context.Context, key, etag string) error
}

// Header describes an object that is to be written.
type Header struct {
	Key      string
	Size     int64
	MD5      []byte
	Metadata map[string]string
	Replaces string // the ETag that the key must have; "" if it must be free
	Parts    int    // of an Upload
}

// Upload is an object that is being written in parts. Readers see none of it before all parts have arrived.
type Upload interface {
	// Sequential reports whether each part must wait for the one before.
	Sequential() bool
	// Part sends the part with an index from 0, which begins at off. All but the last are multiples of 1 MiB.
	Part(ctx context.Context, index int, off int64, body []byte) error
	Complete(ctx context.Context) error
	Abort(ctx context.Context) error
}
