package cache

import (
	"errors"
	"io/fs"
	"sync"
	"syscall"

	"github.com/spokefs/spokefs/storage/disk"
)

// file is a file that is opened on demand. openFiles.mu guards it.
type file struct {
	open         disk.File // nil while closed
	users        int32
	retired      bool  // it is not opened again
	newer, older *file // in the list of idle files
}

// openFiles keeps a bounded number of files open and closes the least recently used. Files in use are
// never closed, so the bound can be exceeded by the number of concurrent operations.
type openFiles struct {
	limit int

	mu     sync.Mutex
	count  int
	idle   file // sentinel of a ring: idle.older is the newest file, idle.newer the oldest
	closed bool
}

func newOpenFiles(limit int) *openFiles {
	o := &openFiles{limit: limit}
	o.idle.newer, o.idle.older = &o.idle, &o.idle
	return o
}

// outOfResources reports whether err is about the process or the machine, not the file or its disk.
func outOfResources(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// acquire returns one of a segment's two files, open. The caller must release it.
func (o *openFiles) acquire(seg *segment, f *file, mode disk.Mode) (disk.File, error) {
	if open, err := o.use(f, nil); open != nil || err != nil {
		return open, err
	}
	opened, err := seg.open(f, mode)
	if outOfResources(err) {
		o.trim(0)
		opened, err = seg.open(f, mode)
	}
	if err != nil {
		return nil, err
	}
	open, err := o.use(f, opened)
	o.trim(o.limit)
	return open, err
}

// use adds a user to f if f is open. If it is not, and opened is not nil, opened becomes its handle;
// otherwise opened is closed.
func (o *openFiles) use(f *file, opened disk.File) (disk.File, error) {
	defer func() {
		if opened != nil {
			opened.Close()
		}
	}()
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case f.retired || o.closed:
		return nil, fs.ErrClosed
	case f.open == nil && opened == nil:
		return nil, nil
	case f.open == nil:
		f.open, opened = opened, nil
		o.count++
	case f.users == 0:
		f.leaveRing()
	}
	f.users++
	return f.open, nil
}

func (f *file) leaveRing() {
	f.newer.older, f.older.newer = f.older, f.newer
	f.newer, f.older = nil, nil
}

func (o *openFiles) release(f *file) {
	o.mu.Lock()
	f.users--
	if f.users == 0 {
		if f.retired || o.closed {
			o.closeAndUnlock(f)
			return
		}
		f.newer, f.older = &o.idle, o.idle.older
		f.older.newer, o.idle.older = f, f
	}
	o.mu.Unlock()
}

// retire closes f for good, as soon as its last user has released it.
func (o *openFiles) retire(f *file) {
	o.mu.Lock()
	f.retired = true
	if f.open == nil || f.users > 0 {
		o.mu.Unlock()
		return
	}
	f.leaveRing()
	o.closeAndUnlock(f)
}

// closeAndUnlock closes f outside the lock, because closing a deleted file frees its blocks.
func (o *openFiles) closeAndUnlock(f *file) {
	open := f.open
	f.open = nil
	o.count--
	o.mu.Unlock()
	open.Close() // nothing in a cache depends on the result
}

// trim closes idle files until at most n files are open.
func (o *openFiles) trim(n int) {
	for {
		o.mu.Lock()
		f := o.idle.newer
		if o.count <= n || f == &o.idle {
			o.mu.Unlock()
			return
		}
		f.leaveRing()
		o.closeAndUnlock(f)
	}
}

func (o *openFiles) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.trim(0)
}
