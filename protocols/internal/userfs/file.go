package userfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/retry"
)

// cleanupTime bounds the work that is done for a client that has gone.
const cleanupTime = 10 * time.Second

func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(caller.WithWaiting(context.WithoutCancel(ctx), nil), cleanupTime)
}

// File is an open regular file. Its calls fail once the context of Open has ended. It is safe for concurrent use.
type File struct {
	ctx    context.Context
	tree   *Tree
	portal string
	name   string
	fs     fabric.FS
	file   fabric.File
	writes bool

	mu     sync.RWMutex // held for reading while content is moved; guards closed
	closed bool
}

// Open opens a file with the flags of package os, other than O_APPEND. mode is that of a new file.
func (f FS) Open(ctx context.Context, name string, flag int, mode uint16) (_ *File, err error) {
	defer f.measure("open", name)(&err)
	return retry.Race(wasReplaced, func() (*File, error) { return f.openPath(ctx, name, flag, mode) })
}

// wasReplaced reports whether an open failed because its file was replaced after the lookup.
func wasReplaced(err error) bool { return errors.Is(err, fabric.Stale) }

func (f FS) openPath(ctx context.Context, name string, flag int, mode uint16) (*File, error) {
	how := map[int]fabric.OpenMode{
		os.O_RDONLY: fabric.OpenRead, os.O_WRONLY: fabric.OpenWrite, os.O_RDWR: fabric.OpenRead | fabric.OpenWrite,
	}[flag&3]
	p, created, err := f.findOrCreate(ctx, name, flag, mode)
	if err != nil {
		return nil, err
	}
	if created {
		how |= fabric.OpenOwner
	}
	file, err := f.open(ctx, &p, how)
	if err == nil && flag&os.O_TRUNC != 0 && file.writes && !created {
		if err = file.SetAttr(fabric.SetAttr{Set: fabric.SetSize}); err != nil {
			file.Abandon()
			return nil, err
		}
	}
	return file, err
}

// OpenVersion opens a file for reading. It keeps showing the present version, whatever is written meanwhile.
func (f FS) OpenVersion(ctx context.Context, name string) (_ *File, err error) {
	defer f.measure("open", name)(&err)
	return retry.Race(wasReplaced, func() (*File, error) {
		p, err := f.find(ctx, name, true)
		if err != nil {
			return nil, err
		}
		return f.open(ctx, &p, fabric.OpenRead|fabric.OpenFixed)
	})
}

func (f FS) findOrCreate(ctx context.Context, name string, flag int, mode uint16) (p place, created bool, err error) {
	if flag&os.O_CREATE == 0 {
		if p, err = f.find(ctx, name, true); err == nil && flag&(os.O_WRONLY|os.O_RDWR) != 0 {
			err = f.checkDirect(&p)
		}
		return p, false, err
	}
	exclusive := flag&os.O_EXCL != 0
	if p, err = f.entry(ctx, name, !exclusive); err != nil || p.exists() && !exclusive {
		return p, false, err
	}
	p.attr, _, err = p.fs.Make(ctx, p.dir, p.name(), fabric.NodeSpec{Type: fabric.TypeFile, Mode: mode})
	if errors.Is(err, fabric.Exist) && !exclusive { // somebody else was faster
		return f.findOrCreate(ctx, name, flag&^os.O_CREATE, mode)
	}
	return p, true, err
}

func (f FS) open(ctx context.Context, p *place, how fabric.OpenMode) (*File, error) {
	if err := checkRegular(&p.attr); err != nil {
		return nil, err
	}
	file, err := p.fs.Open(ctx, p.attr.Ino, how)
	if err != nil {
		return nil, err
	}
	return &File{ctx: ctx, tree: f.Tree, portal: p.portal.Name(), name: p.name(),
		fs: p.fs, file: file, writes: how&fabric.OpenWrite != 0}, nil
}

func checkRegular(a *fabric.Attr) error {
	switch a.Type {
	case fabric.TypeFile:
		return nil
	case fabric.TypeDir:
		return fabric.IsDir
	}
	return refusal(fabric.Invalid, "not a regular file")
}

// do counts a call that moves content.
func (f *File) do(op string, call func() (int, error)) (n int, err error) {
	if err := f.ctx.Err(); err != nil { // cached data is served without a look at the context
		return 0, err
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.closed { // http.ServeContent may still be reading when it returns
		return 0, os.ErrClosed
	}
	measured := f.tree.ops[op].Begin()
	n, err = call()
	measured.End(observe.Result{Outcome: outcomeOf(err), Bytes: int64(n), Portal: f.portal, Ino: f.file.Ino(), Err: err})
	return n, err
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.do("read", func() (int, error) { return f.file.ReadAt(f.ctx, p, off) })
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	return f.do("write", func() (int, error) {
		n, _, err := f.file.WriteAt(f.ctx, p, off)
		return n, err
	})
}

// Append atomically writes p at the end of the file.
func (f *File) Append(p []byte) (int, error) {
	return f.do("write", func() (int, error) {
		if _, _, err := f.file.Append(f.ctx, p); err != nil {
			return 0, err
		}
		return len(p), nil
	})
}

// Stat describes the file, which may have lost its name.
func (f *File) Stat() (Info, error) {
	a, err := f.file.Stat(f.ctx)
	return Info{f.name, a}, err
}

// SetAttr changes the file's attributes.
func (f *File) SetAttr(set fabric.SetAttr) error {
	_, err := f.fs.SetAttr(f.ctx, f.file.Ino(), set)
	return err
}

// Sync makes what was written durable at the hub.
func (f *File) Sync() error {
	_, err := f.do("sync", func() (int, error) { return 0, f.file.Sync(f.ctx) })
	return err
}

// Close syncs a file that is open for writing, and closes it.
func (f *File) Close() (err error) {
	if f.writes {
		err = f.Sync()
	}
	return cmp.Or(err, f.Abandon())
}

// Abandon closes the file without waiting for the hub. What was written is published later.
func (f *File) Abandon() error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	ctx, cancel := cleanupContext(f.ctx)
	defer cancel()
	return f.file.Close(ctx)
}
