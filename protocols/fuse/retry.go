package fuse

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// The kernel opens a path in two requests, a lookup and an open, between which a rename at any site may
// replace the file. Told ESTALE, it walks the path once more, and only once. So that a name which is always
// there can always be opened, what the second walk finds is kept alive until it is used. The same goes for
// the other calls that take a path, such as chmod and link.

const (
	// maxRetries bounds the threads whose second walk is awaited; further threads may get ESTALE.
	maxRetries = 1024
	// maxRaces bounds how often one request starts over because a name has changed under it.
	maxRaces = 64
)

// retries are the second walks in flight, by thread.
type retries struct {
	mu sync.Mutex // guards by, and what is in it
	by map[uint32]*retry
}

type retry struct {
	expiry *time.Timer
	found  pinned
}

// pinned is an inode that can be used though it loses its name.
type pinned struct {
	ino    fabric.Ino
	file   fabric.File // of a regular file
	target string      // of a symbolic link
}

func (p pinned) close() {
	if p.file != nil {
		p.file.Close(context.Background())
	}
}

// expect passes on the error of a request that follows a lookup. After Stale the thread's second walk is awaited.
func (r *retries) expect(thread uint32, err error) error {
	if fabric.CodeOf(err) == fabric.Stale {
		r.end(thread)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.by[thread] == nil && len(r.by) < maxRetries {
			r.by[thread] = &retry{expiry: time.AfterFunc(fabric.Stuck, func() { r.end(thread) })}
		}
	}
	return err
}

// of returns what a thread has found last; ok reports whether it is on its second walk.
func (r *retries) of(thread uint32) (found pinned, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w := r.by[thread]; w != nil {
		return w.found, true
	}
	return found, false
}

// pin keeps an inode that a thread has found, in place of the one before. It returns Stale if the inode is gone already.
func (r *retries) pin(ctx context.Context, fs fabric.FS, thread uint32, a *fabric.Attr) (err error) {
	p := pinned{ino: a.Ino}
	switch a.Type {
	case fabric.TypeFile:
		p.file, err = fs.Open(ctx, a.Ino, 0)
	case fabric.TypeSymlink:
		p.target, err = fs.ReadLink(ctx, a.Ino)
	}
	if err != nil {
		return err
	}
	r.mu.Lock()
	if w := r.by[thread]; w != nil {
		p, w.found = w.found, p
	}
	r.mu.Unlock()
	p.close()
	return nil
}

// end releases what a thread has pinned.
func (r *retries) end(thread uint32) {
	r.mu.Lock()
	w := r.by[thread]
	delete(r.by, thread)
	r.mu.Unlock()
	if w != nil {
		w.expiry.Stop()
		w.found.close()
	}
}
