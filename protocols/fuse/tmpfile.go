package fuse

import (
	"context"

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
	f.entry(&a, &out.EntryOut)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unnamed[out.NodeId] = tmpfile{fs, out.Fh}
	return fuse.OK
}

// tmpfile is a file of O_TMPFILE that has no name yet.
type tmpfile struct {
	creator fabric.FS
	handle  uint64
}

// link adds a name to a file. A temporary file gets its first name only once its content is at the hub.
func (f *files) link(ctx context.Context, fs fabric.FS, node uint64, dir fabric.Ino, name string) (a fabric.Attr, err error) {
	f.mu.Lock()
	_, unnamed := f.unnamed[node]
	f.mu.Unlock()
	if !unnamed {
		a, _, err = fs.Link(ctx, f.ino(node), dir, name)
		return a, err
	}
	if a, _, err = fs.Replace(ctx, f.ino(node), dir, name, fabric.Cond{Absent: true}); err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.unnamed, node)
	}
	return a, err
}

// discardTmpfile removes a temporary file that is released without a name. If that fails, it goes with the session.
func (f *files) discardTmpfile(ctx context.Context, in *fuse.ReleaseIn) {
	f.mu.Lock()
	t, ok := f.unnamed[in.NodeId]
	if ok = ok && t.handle == in.Fh; ok {
		delete(f.unnamed, in.NodeId)
	}
	f.mu.Unlock()
	if ok {
		t.creator.Discard(ctx, f.ino(in.NodeId))
	}
}
