package fuse

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// With no-open the kernel opens and closes files by itself, and a READ names only the node. We then open the file
// for as long as it is being read, so that the prefetch cache sees one visit.

const (
	// readIdle is how long a file stays open after a read that did not reach its end.
	readIdle = 2 * time.Second
	// maxReading bounds the files that stay open between reads.
	maxReading = 4096
)

// readingFiles are the files that are open for such reads.
type readingFiles struct {
	mu    sync.Mutex // guards byKey, and what is in it
	byKey map[readingKey]*readingFile
}

// readingKey gives each user a file of their own, since the access audit names who has opened it.
type readingKey struct {
	node uint64
	uid  uint32
}

type readingFile struct {
	openFile
	users int
	idle  *time.Timer // nil until it has been left open
}

// reader returns the file for a request that reads, or nil. done must be called afterwards, and is told whether the end
// of the file was reached.
func (f *files) reader(ctx context.Context, h *fuse.InHeader, fh uint64) (o *openFile, done func(atEnd bool), err error) {
	if fh != 0 {
		return f.handles.file(fh), func(bool) {}, nil
	}
	set := &f.reading
	key := readingKey{h.NodeId, h.Uid}
	r := set.join(key, nil)
	if r == nil {
		// The kernel has checked the mode bits. An ordinary open could wait for a recall that waits for this read.
		file, err := f.asRootFor(h.Uid).Open(ctx, f.ino(h.NodeId), fabric.OpenRead|fabric.OpenLazy)
		if err != nil {
			return nil, nil, err
		}
		opened := &readingFile{file: file}
		if r = set.join(key, opened); r != opened {
			file.Close(ctx)
		}
	}
	return &r.openFile, func(atEnd bool) { set.leave(key, r, atEnd) }, nil
}

// join adds a user to a file. If there is none, it takes opened, which may be nil. Files are opened outside the
// mutex, because that may wait for a catalogue's pages.
func (set *readingFiles) join(key readingKey, opened *readingFile) *readingFile {
	set.mu.Lock()
	defer set.mu.Unlock()
	r := cmp.Or(set.byKey[key], opened)
	if r != nil {
		set.byKey[key] = r
		r.users++
	}
	return r
}

func (set *readingFiles) leave(key readingKey, r *readingFile, atEnd bool) {
	set.mu.Lock()
	r.users--
	switch atEnd = atEnd || len(set.byKey) > maxReading; {
	case atEnd:
	case r.idle == nil:
		r.idle = time.AfterFunc(readIdle, func() { set.closeIfUnused(key, r) })
	default:
		r.idle.Reset(readIdle)
	}
	set.mu.Unlock()
	if atEnd {
		set.closeIfUnused(key, r)
	}
}

func (set *readingFiles) closeIfUnused(key readingKey, r *readingFile) {
	set.mu.Lock()
	unused := r.users == 0 && set.byKey[key] == r
	if unused {
		delete(set.byKey, key)
	}
	set.mu.Unlock()
	if unused {
		r.file.Close(context.Background())
	}
}

// checkUnseenOpen refuses the lookup of a file below a fabric.SnapshotDir that the caller may not read. With no-open the kernel
// would go by the file's mode, which does not show what access has been withdrawn since the snapshot.
func (f *files) checkUnseenOpen(ctx context.Context, fs fabric.FS, a *fabric.Attr) error {
	if !f.noOpen.Load() || a.Type != fabric.TypeFile || a.Ino.Snapshot() == 0 || f.frozen(a.Ino) {
		return nil
	}
	return requireRead(ctx, fs, a.Ino)
}

func requireRead(ctx context.Context, fs fabric.FS, ino fabric.Ino) error {
	may, err := fs.Access(ctx, ino, fabric.PermRead)
	if err == nil && may == 0 {
		return fabric.Denied
	}
	return err
}
