// Package export copies a tree of a namespace to ordinary objects or files (docs/operate/export.md).
//
// All that a run must know is in the target: each object has a stamp that says which export wrote it, and from which
// version of the file. So a run that follows a crash, a change of leader or a restore is like any other.
package export

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric"
)

// Target is a bucket's prefix or a directory. Keys are relative to it. A directory's key ends in a slash, and that of
// the top directory is empty. It is safe for concurrent use.
type Target interface {
	// key returns the key for a path, which for a directory ends in a slash, or says why it cannot have one.
	key(path string, a *fabric.Attr) (string, error)
	// list reports each key in any order, with a version that changes when the object does, or "" if it has none.
	list(ctx context.Context, found func(key, version string)) error
	// write makes an object equal to its file, unless it is already. It fails with errForeign if another has written it.
	write(ctx context.Context, f *file) (version string, sent bool, err error)
	// remove deletes an object, or fails with errForeign.
	// A bucket, whose objects can be imported, first calls permit.
	remove(ctx context.Context, key string, permit func() error) error
	// keeps returns the permissions of the directory with a key, if it is one that the export has not made and will not change.
	keeps(key string) (_ fabric.Permissions, ok bool)
	// sync makes all changes durable.
	sync() error
	// Close releases the target.
	Close() error
}

var errForeign = errors.New("the target has something in its place that this export did not write")

// fileError is a failure that concerns only one file, so that the run goes on.
type fileError struct{ error }

// Owner identifies an export in the stamps of its objects.
type Owner string

// NewOwner returns the owner for a directory of a namespace. An export from a backup has its own, because it would
// otherwise replace the newer objects of the hub's export by older ones.
func NewOwner(namespaceID uint64, path string, fromBackup bool) Owner {
	return Owner(digest(namespaceID, path, fromBackup))
}

// stampPrefix returns how the stamp of the owner's object begins. It depends on the key, the size and the time, because
// tools that copy or edit an object may keep its metadata.
func (o Owner) stampPrefix(key string, size int64, mtime string) string {
	return "1." + digest(o, key, size, mtime) + "."
}

// fingerprint identifies a version of a file, and ends its stamp. It leaves out the content's root, which changes when
// the hub moves inline or imported content into packs.
func fingerprint(a *fabric.Attr) string {
	return digest(uint64(a.Ino.Live()), a.Iver, int64(a.Ctime), int64(a.Mtime), a.Size)
}

func digest(fields ...any) string {
	h := sha256.New()
	for _, f := range fields {
		fmt.Fprintf(h, "%v\x00", f)
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:12])
}

func isDirKey(key string) bool { return key == "" || strings.HasSuffix(key, "/") }

const (
	// pieceSize is how much of a file is read at once, and the smallest part of an upload.
	pieceSize = 8 << 20
	// maxBuffered limits the content that all exports of a process hold. A larger part is alone in memory.
	maxBuffered = 128 << 20
)

var buffered = semaphore.NewWeighted(maxBuffered)

// withBuffer lends n zero bytes. Calls must not be nested.
func withBuffer(ctx context.Context, n int64, use func([]byte) error) error {
	if err := buffered.Acquire(ctx, min(n, maxBuffered)); err != nil {
		return err
	}
	defer buffered.Release(min(n, maxBuffered))
	return use(make([]byte, n))
}
