package fuse

import (
	"cmp"
	"context"
	"iter"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// openDir is a directory that the kernel is listing.
type openDir struct {
	opener fabric.FS
	next   func() (fabric.Entry, error, bool)
	stop   func()
	abort  func()        // ends a call of next that waits
	at     uint64        // the offset from which next continues
	held   *fabric.Entry // did not fit into the last reply
	asked  uint64        // kernelCache.drops when next began, since it keeps a page between requests
}

// OpenDir implements fuse.RawFileSystem.
func (f *files) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	fs := f.as(ctx, &in.InHeader)
	got, err := fs.Access(ctx, f.ino(in.NodeId), fabric.PermRead)
	if err == nil && got == 0 {
		err = fabric.Denied
	}
	if err != nil && !f.removedDir(ctx, err, in.NodeId) { // a removed directory can be opened, and is empty
		return f.status(err)
	}
	out.OpenFlags = f.dirFlags(f.ino(in.NodeId))
	out.Fh = f.handles.newNumber()
	f.handles.addDir(out.Fh, &openDir{opener: fs})
	return fuse.OK
}

// ReleaseDir implements fuse.RawFileSystem.
func (f *files) ReleaseDir(in *fuse.ReleaseIn) {
	if d := f.handles.removeDir(in.Fh); d != nil && d.stop != nil {
		d.stop()
	}
}

// FsyncDir implements fuse.RawFileSystem.
func (f *files) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	return f.status(f.as(ctx, &in.InHeader).Sync(ctx, f.ino(in.NodeId)))
}

// addEntry appends an entry to a reply, and reports whether it fitted. e is nil for . and ..
type addEntry func(e *fabric.Entry, d fuse.DirEntry, asked uint64) bool

// ReadDir implements fuse.RawFileSystem.
func (f *files) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return f.readDir(cancel, in, func(e *fabric.Entry, d fuse.DirEntry, _ uint64) bool { return out.AddDirEntry(d) })
}

// ReadDirPlus implements fuse.RawFileSystem. It leaves out attributes that may be out of date: the kernel takes their
// size even if it may not cache them, and would end a read that has just asked for the right one there.
func (f *files) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return f.readDir(cancel, in, func(e *fabric.Entry, d fuse.DirEntry, asked uint64) bool {
		o := out.AddDirLookupEntry(d)
		if o == nil {
			return false
		}
		if e != nil && e.Attr.Type != fabric.TypeNone && e.Attr.Fresh > 0 && f.cache.drops.Load() == asked {
			f.cache.found(in.NodeId, e.Name, e.Attr, asked, o)
		}
		return true
	})
}

func (f *files) readDir(cancel <-chan struct{}, in *fuse.ReadIn, add addEntry) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	d := f.handles.dir(in.Fh)
	if d == nil && f.handover != nil { // an earlier process has opened it, and checked the mode bits
		d = f.handles.addDir(in.Fh, &openDir{opener: f.asRoot()})
	}
	if d == nil {
		return fuse.EBADF
	}
	err := f.fillPage(ctx, d, f.ino(in.NodeId), in.Offset, add)
	if fabric.CodeOf(err) == fabric.Stale {
		return fuse.ENOENT // what getdents returns for a removed directory, and readdir takes for its end
	}
	return f.status(err)
}

// firstOffset is the offset after . and .., which are 1 and 2. The offsets of other entries are their cookies.
const firstOffset = 2

// fillPage adds the entries after an offset until the reply is full.
func (f *files) fillPage(ctx context.Context, d *openDir, dir fabric.Ino, at uint64, add addEntry) error {
	if d.next == nil || d.at != at { // also after rewinddir, which must show what is there now
		self, err := d.opener.Stat(ctx, dir)
		if err != nil {
			return err
		}
		if dir == f.root() {
			self.Parent = dir
		}
		for ; at < firstOffset; at++ {
			e := [...]fuse.DirEntry{{Name: ".", Ino: uint64(dir)}, {Name: "..", Ino: uint64(self.Parent)}}[at]
			if e.Mode, e.Off = syscall.S_IFDIR, at+1; !add(nil, e, 0) {
				return nil
			}
		}
		f.startListing(ctx, d, dir, at)
	}
	detach := context.AfterFunc(ctx, d.abort)
	defer func() {
		if !detach() {
			d.next = nil // aborted: the next request starts a new listing
		}
	}()
	for {
		e := d.held
		if e == nil {
			got, err, ok := d.next()
			if !ok {
				return nil
			}
			if err != nil {
				d.stop()
				d.next, d.stop = nil, nil
				return err
			}
			e = &got
		}
		d.held = nil
		// An entry without attributes is a held file, or is gone. Without a type, programs would stat it and fail.
		mode := typeBits[cmp.Or(e.Attr.Type, fabric.TypeFile)]
		if !add(e, fuse.DirEntry{Name: e.Name, Ino: uint64(e.Attr.Ino), Mode: mode, Off: uint64(e.Cookie)}, d.asked) {
			d.held = e
			return nil
		}
		d.at = uint64(e.Cookie)
	}
}

// startListing makes d continue after an offset.
func (f *files) startListing(ctx context.Context, d *openDir, dir fabric.Ino, at uint64) {
	if d.stop != nil {
		d.stop()
	}
	fs := d.opener
	if may, err := fs.Access(ctx, dir, fabric.PermRead); err == nil && may == 0 { // the mode bits counted at the open
		fs = f.asRoot()
	}
	listing, abort := context.WithCancel(context.Background()) // it outlives this request
	next, stop := iter.Pull2(fs.ReadDir(listing, dir, fabric.Pos{After: fabric.Cookie(at)}))
	d.next = next
	d.stop = func() { stop(); abort() }
	d.abort = abort
	d.at = at
	d.held = nil
	d.asked = f.cache.drops.Load()
}
