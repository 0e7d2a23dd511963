package fuse

import (
	"context"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// Tmpfile implements fuse.RawFileSystem: open with O_TMPFILE.
func (f *files) Tmpfile(cancel <-chan struct{}, in *fuse.CreateIn, out *fuse.CreateOut) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	fs := f.as(ctx, &in.InHeader)
	a, _, err := fs.Make(ctx, f.ino(in.NodeId), "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: uint16(in.Mode) & fabric.ModeAll})
	if err != nil {
		return f.status(err)
	}
	if err := f.openInode(ctx, fs, &in.Caller, &a, in.Flags, fabric.OpenOwner, &out.OpenOut); err != nil {
		fs.Discard(context.WithoutCancel(ctx), a.Ino)
		return f.status(err)
	}
	a.Nlink, a.Fresh = 1, 0 // the kernel takes one link off a new temporary file
	f.cache.entry(&a, &out.EntryOut)
	f.tmpfiles.add(out.NodeId, tmpfile{fs, out.Fh})
	return fuse.OK
}

// tmpfile is a file of O_TMPFILE that has no name yet.
type tmpfile struct {
	creator fabric.FS
	handle  uint64
}

// tmpfiles holds each tmpfile until it gets a name, or the handle that created it is released.
type tmpfiles struct {
	*connection

	mu      sync.Mutex         // guards unnamed
	unnamed map[uint64]tmpfile // by node
}

func (ts *tmpfiles) add(node uint64, t tmpfile) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.unnamed[node] = t
}

// link adds a name to a file. A temporary file gets its first name only once its content is at the hub.
func (ts *tmpfiles) link(ctx context.Context, fs fabric.FS, node uint64, dir fabric.Ino, name string) (a fabric.Attr, err error) {
	ts.mu.Lock()
	_, unnamed := ts.unnamed[node]
	ts.mu.Unlock()
	if !unnamed {
		a, _, err = fs.Link(ctx, ts.ino(node), dir, name)
		return a, err
	}
	if a, _, err = fs.Replace(ctx, ts.ino(node), dir, name, fabric.Cond{Absent: true}); err == nil {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		delete(ts.unnamed, node)
	}
	return a, err
}

// discard removes a temporary file that is released without a name. If that fails, it goes with the session.
func (ts *tmpfiles) discard(ctx context.Context, in *fuse.ReleaseIn) {
	ts.mu.Lock()
	t, ok := ts.unnamed[in.NodeId]
	if ok = ok && t.handle == in.Fh; ok {
		delete(ts.unnamed, in.NodeId)
	}
	ts.mu.Unlock()
	if ok {
		t.creator.Discard(ctx, ts.ino(in.NodeId))
	}
}
