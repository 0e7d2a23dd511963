package fabric

import (
	"context"
	"time"
)

// DirStatFS is an optional interface of an FS whose directories can have quotas of their own.
type DirStatFS interface {
	// StatFSAt is StatFS for the quota that an inode counts towards.
	StatFSAt(ctx context.Context, ino Ino) (Usage, error)
}

// StatFSAt returns the space that is available to an inode, which is that of all of fs unless fs is a DirStatFS.
func StatFSAt(ctx context.Context, fs FS, ino Ino) (Usage, error) {
	if d, ok := fs.(DirStatFS); ok {
		return d.StatFSAt(ctx, ino)
	}
	return fs.StatFS(ctx)
}

// ContentID identifies the bytes of a file. Different bytes have different IDs, at every site, and a change of
// names or attributes leaves the ID as it is.
type ContentID struct {
	Sum  [16]byte
	Iver uint64 // the version of the file that has this content
}

// ContentIdentifier is an optional interface of an FS that can identify content without reading it.
type ContentIdentifier interface {
	// ContentID identifies the content of a regular file. Unpublished writes have no ID: if they are few,
	// it waits up to wait for their publication. Otherwise ok is false.
	ContentID(ctx context.Context, ino Ino, wait time.Duration) (id ContentID, ok bool, err error)
}

// IdentifyContent calls fs.ContentID. If fs is no ContentIdentifier, ok is false.
func IdentifyContent(ctx context.Context, fs FS, ino Ino, wait time.Duration) (id ContentID, ok bool, err error) {
	if c, ok := fs.(ContentIdentifier); ok {
		return c.ContentID(ctx, ino, wait)
	}
	return id, false, nil
}

// Reserver is an optional interface of a File that can set quota aside for later writes.
type Reserver interface {
	// Reserve sets aside enough quota to fill n bytes at off through this File, until it is closed. It fails with
	// Quota if there is not enough.
	Reserve(ctx context.Context, off, n int64) error
}

// ExtentReader is an optional interface of a File that can say where its bytes lie on the local disk, so that the kernel
// can send them without a copy.
type ExtentReader interface {
	// ReadExtents calls use, in order, with the ranges of local files that hold n bytes at off, or fewer at the end of the
	// file. A descriptor is valid during the call, and its bytes never change afterwards. It never waits for the network.
	// If it or use reports false, the caller must discard what it has got, and call ReadAt.
	ReadExtents(off, n int64, use func(fd uintptr, off, n int64) bool) bool
}

// Finisher is an optional interface of a File, for a front end that learns of a program's close before it can call Close.
type Finisher interface {
	// Finish makes the caller's later changes of names follow what has been written to the file. It does not wait.
	Finish()
}

// Uploader is an optional interface of a File whose writes cross a link, for a front end whose clients cannot wait long at the end.
type Uploader interface {
	// UploadWindow returns how many bytes the link carries in a second or two, or 0 if the link is fast.
	UploadWindow() int64
	// Upload returns once the writes so far have crossed the link. It does not replace Sync, which alone reports a loss.
	Upload(ctx context.Context) error
}

// UploadWatcher is an optional interface of a Portal, by which a front end can tell a slow close from one that stands still.
type UploadWatcher interface {
	// UploadProgress returns a number that changes while the node's uploads advance.
	UploadProgress() int64
}

// UploadProgress calls p.UploadProgress, or returns 0 if p is no UploadWatcher.
func UploadProgress(p Portal) int64 {
	if w, ok := p.(UploadWatcher); ok {
		return w.UploadProgress()
	}
	return 0
}

// WithdrawalReader is an optional interface of an FS whose snapshots follow the access that is withdrawn in the live tree.
type WithdrawalReader interface {
	// Withdrawn returns the permissions for a copy of a snapshot's inode, without the access that has been taken away since.
	Withdrawn(ctx context.Context, then Attr) (Permissions, error)
}

// PermissionsOfCopy returns the widest permissions that a copy of an inode may have.
func PermissionsOfCopy(ctx context.Context, fs FS, a Attr) (Permissions, error) {
	if r, ok := fs.(WithdrawalReader); ok && a.Ino.Snapshot() != 0 {
		return r.Withdrawn(ctx, a)
	}
	return a.Permissions(), nil
}

// Copy asks for a new file with the content, times and extended attributes of a regular file in a snapshot.
type Copy struct {
	Name string
	Of   Ino
	Permissions
}

// MaxCopies is the most copies that one call of MakeCopies takes.
const MaxCopies = 256

// RulesXattrPrefix begins the names of the extended attributes with access rules, such as S3's policies. No copy gets those.
const RulesXattrPrefix = "trusted.spokefs."

// Copier is an optional interface of an FS that can copy many files of a snapshot in one step.
type Copier interface {
	// MakeCopies creates files in a directory, each atomically, and returns the inode of each. It passes over those that it cannot
	// make in this way, as when a name is taken, and returns 0 for them. Only root's copies are made.
	MakeCopies(ctx context.Context, dir Ino, copies []Copy) ([]Ino, error)
}

// MakeCopies calls fs.MakeCopies. If fs is no Copier, it makes none.
func MakeCopies(ctx context.Context, fs FS, dir Ino, copies []Copy) ([]Ino, error) {
	if c, ok := fs.(Copier); ok {
		return c.MakeCopies(ctx, dir, copies)
	}
	return make([]Ino, len(copies)), nil
}
