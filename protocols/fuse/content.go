package fuse

import (
	"cmp"
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/copies"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
	"github.com/spokefs/spokefs/protocols/internal/fileops"
)

// openFile is a file that the kernel has open.
type openFile struct {
	file   fabric.File
	write  bool   // it is open for writing
	direct bool   // it bypasses the page cache
	opener uint32 // the thread that opened it; 0 after a takeover
	locks  fileLocks

	appends appendOrder

	windowKiB int         // 0 unless it was narrowed for this file
	narrow    *narrowFile // nil unless the mount reads ahead of its scans

	record     *opentable.Entry // nil unless the mount is kept
	freshPages bool             // the kernel dropped the node's pages when it was opened

	node    *openNode    // nil unless the mount has Config.Passthrough
	filling *copies.Copy // gets what is read; may be nil
}

// isFenced reports whether the file takes no more writes. Changes that do not go through o.file must ask.
func (o *openFile) isFenced() bool {
	file, ok := o.file.(interface{ WritesFenced() bool })
	return ok && file.WritesFenced()
}

// openInode opens an inode with the flags of open(2) in addition to m, and fills the reply.
func (f *files) openInode(
	ctx context.Context, fs fabric.FS, who *fuse.Caller, a *fabric.Attr, flags uint32, m fabric.OpenMode, out *fuse.OpenOut,
) error {
	switch flags & syscall.O_ACCMODE {
	case syscall.O_RDONLY:
		m |= fabric.OpenRead
	case syscall.O_WRONLY:
		m |= fabric.OpenWrite
	default:
		m |= fabric.OpenRead | fabric.OpenWrite
	}
	o := &openFile{write: m&fabric.OpenWrite != 0, opener: who.Pid}
	file, err := fs.Open(ctx, a.Ino, m)
	if err != nil {
		return err
	}
	o.file = file
	if a.Fresh == 0 && !o.write { // the open may have waited for another site's upload, and has a lease now
		if now, err := file.Stat(ctx); err == nil {
			*a = now
		}
	}
	out.OpenFlags = f.cacheFlags(flags, a)
	o.direct = out.OpenFlags&fuse.FOPEN_DIRECT_IO != 0
	if m&fabric.OpenRead != 0 {
		o.windowKiB = f.window.fit(file, time.Now())
	}
	if f.readOnly && !o.write {
		out.OpenFlags |= fuse.FOPEN_NOFLUSH // a close has no errors to report and no locks to free
	}
	if f.passthrough != nil && !o.write {
		if err := f.choosePassthrough(ctx, o, out); err != nil {
			file.Close(ctx)
			return err
		}
	}
	out.Fh = f.handles.newNumber()
	if err := f.kept.recordOpen(o, who, m, out); err != nil {
		file.Close(ctx)
		return err
	}
	hasSmallWindow := o.windowKiB > 0 && o.windowKiB<<10 < largeRequest
	onlyReadsThroughPageCache := !o.write && !o.direct && o.node == nil
	if hasSmallWindow && onlyReadsThroughPageCache {
		o.narrow = f.cache.watchScans(ctx, file)
	}
	f.handles.addFile(out.Fh, o)
	if o.write {
		f.cache.narrow.stopStores(f.node(a.Ino))
	}
	return nil
}

// Create implements fuse.RawFileSystem. It starts over if another site removes the file before it is open.
func (f *files) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	for range maxRaces {
		if st := f.statusIn(ctx, f.create(ctx, in, name, out), in.NodeId); st != fuse.Status(syscall.ESTALE) {
			return st
		}
	}
	return f.status(fabric.Stale)
}

// create creates and opens a file. As in POSIX, the new file's mode bits do not restrict this open.
func (f *files) create(ctx context.Context, in *fuse.CreateIn, name string, out *fuse.CreateOut) error {
	fs, dir, m := f.as(ctx, &in.InHeader), f.ino(in.NodeId), fabric.OpenOwner
	a, _, err := fs.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: uint16(in.Mode) & fabric.ModeAll})
	taken := fabric.CodeOf(err) == fabric.Exist && in.Flags&syscall.O_EXCL == 0
	if taken { // by another site, since the kernel looked
		m = 0
		if a, err = fs.Lookup(ctx, dir, name); fabric.CodeOf(err) == fabric.NotExist {
			err = fabric.Stale
		} else if err == nil {
			fs = f.as(ctx, &in.InHeader, a.Ino)
		}
	}
	if err == nil {
		err = f.openInode(ctx, fs, &in.Caller, &a, in.Flags, m, &out.OpenOut)
	}
	if err != nil {
		return err
	}
	if taken && in.Flags&syscall.O_TRUNC != 0 { // the kernel believes that the file is new, and will not truncate it
		cut, err := fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetSize})
		f.cache.narrow.stopStores(f.node(a.Ino))
		if err != nil {
			f.Release(nil, &fuse.ReleaseIn{Fh: out.Fh})
			return err
		}
		a = cut.After
	}
	f.cache.entry(&a, &out.EntryOut)
	return nil
}

// openToExecute is the kernel's flag for the open that execve makes.
const openToExecute = 0x20

// Open opens a file as the caller, and tells the kernel whether it may cache its pages.
func (f *files) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	if f.noOpen.Load() {
		return fuse.ENOSYS // the kernel does not ask again
	}
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	f.cache.adopt(in.NodeId)
	fs := f.as(ctx, &in.InHeader)
	a, err := fs.Stat(ctx, f.ino(in.NodeId))
	if err == nil && in.Flags&openToExecute != 0 { // running a program needs no permission to read it
		if may, _ := fs.Access(ctx, a.Ino, fabric.PermExec); may != 0 {
			fs = f.asRootFor(in.Uid)
		}
	}
	if err == nil {
		err = f.openInode(ctx, fs, &in.Caller, &a, in.Flags, 0, out)
	}
	f.noteOpen()
	f.retries.end(in.Pid)
	return f.status(f.retries.expect(in.Pid, err))
}

// Read implements fuse.RawFileSystem.
func (f *files) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o, done, err := f.reader(ctx, &in.InHeader, in.Fh)
	if o == nil {
		return nil, cmp.Or(f.status(err), fuse.EBADF)
	}
	// Only a direct read names a lock owner. o.direct cannot tell, because a mapping of a direct file uses the page cache too.
	ctx.caches = in.ReadFlags&fuse.READ_LOCKOWNER == 0
	buf = buf[:min(int(in.Size), len(buf))]
	var from, to int64
	if o.narrow != nil && ctx.caches {
		from, to = o.ahead(int64(in.Offset), int64(len(buf)))
	}
	n, err := o.file.ReadAt(ctx, buf, int64(in.Offset))
	atEnd := n < len(buf)
	done(atEnd)
	if err != nil {
		return nil, f.status(err)
	}
	if o.filling != nil {
		complete := o.filling.Fill(buf[:n], int64(in.Offset))
		if complete {
			o.filling.Share(sourceOf(o.file))
		}
	}
	if from < to && n == len(buf) {
		f.cache.store(ctx, o, from, to)
	}
	return fuse.ReadResultData(buf[:n]), fuse.OK
}

// Write implements fuse.RawFileSystem. Written-back pages of a shared map come here too. They keep
// their offsets even in a file opened with O_APPEND.
func (f *files) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	o := f.handles.file(in.Fh)
	if o == nil {
		return 0, fuse.EBADF
	}
	mapped := in.WriteFlags&fuse.WRITE_CACHE != 0
	throughPageCache := mapped || !o.direct
	if throughPageCache {
		f.cache.countPageWrite(in.NodeId, 1)
		defer f.cache.countPageWrite(in.NodeId, -1)
	}
	var err error
	if in.Flags&syscall.O_APPEND != 0 && !mapped {
		err = o.appends.append(ctx, o.file, int64(in.Offset), data)
	} else {
		_, _, err = o.file.WriteAt(ctx, data, int64(in.Offset))
	}
	// The kernel follows a write with O_SYNC or O_DSYNC by an fsync only if it went through the page cache.
	if err == nil && in.Flags&syscall.O_DSYNC != 0 && !throughPageCache {
		err = o.file.Sync(ctx)
	}
	if err != nil {
		return 0, f.status(err)
	}
	return uint32(len(data)), fuse.OK
}

// Fsync implements fuse.RawFileSystem.
func (f *files) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o := f.handles.file(in.Fh)
	switch {
	case f.noOpen.Load(): // the portal is read-only, and its files have no handles
		return fuse.OK
	case o == nil:
		return fuse.EBADF
	}
	return f.status(o.file.Sync(ctx))
}

// Release frees an open file's locks and closes it. It does not wait for the file to be published.
func (f *files) Release(cancel <-chan struct{}, in *fuse.ReleaseIn) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	o := f.handles.removeFile(in.Fh)
	f.locks.release(cancel, in, o)
	if o != nil && o.node != nil {
		f.releasePassthrough(o)
	}
	if o != nil && o.narrow != nil {
		f.cache.narrow.leave(o.narrow)
	}
	if o != nil {
		f.kept.recordRelease(o)
		o.file.Close(ctx)
	}
	f.tmpfiles.discard(ctx, in)
}

// Lseek implements fuse.RawFileSystem: SEEK_DATA and SEEK_HOLE.
func (f *files) Lseek(cancel <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o, done, err := f.reader(ctx, &in.InHeader, in.Fh)
	if o == nil {
		return cmp.Or(f.status(err), fuse.EBADF)
	}
	defer done(false)
	a, err := o.file.Stat(ctx)
	if err != nil {
		return f.status(err)
	}
	off := int64(in.Offset)
	if off < 0 || off >= a.Size {
		return fuse.Status(syscall.ENXIO)
	}
	start, end, err := o.file.NextData(ctx, off)
	if err != nil {
		return f.status(err)
	}
	switch in.Whence {
	case unix.SEEK_DATA:
		if start >= a.Size {
			return fuse.Status(syscall.ENXIO)
		}
		out.Offset = uint64(start)
	case unix.SEEK_HOLE:
		if out.Offset = uint64(off); start == off {
			out.Offset = uint64(end)
		}
	default:
		return fuse.EINVAL
	}
	return fuse.OK
}

// Fallocate implements fuse.RawFileSystem. It reserves quota, since there are no blocks to allocate.
func (f *files) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	o := f.handles.file(in.Fh)
	if o == nil {
		return fuse.EBADF
	}
	return f.status(allocate(ctx, o.file, in.Mode, int64(in.Offset), int64(in.Length)))
}

func allocate(ctx context.Context, file fabric.File, mode uint32, off, n int64) (err error) {
	action := mode &^ unix.FALLOC_FL_KEEP_SIZE
	switch action {
	case unix.FALLOC_FL_PUNCH_HOLE:
		if n = min(n, fabric.MaxFileSize-off); n > 0 {
			_, err = file.Punch(ctx, off, n)
		}
		return err
	case 0, unix.FALLOC_FL_ZERO_RANGE:
	default:
		return fabric.Unsupported
	}
	if r, ok := file.(fabric.Reserver); ok {
		err = r.Reserve(ctx, off, n)
	}
	if err == nil && action == unix.FALLOC_FL_ZERO_RANGE {
		_, err = file.Punch(ctx, off, n)
	}
	if err != nil || mode&unix.FALLOC_FL_KEEP_SIZE != 0 {
		return err
	}
	return fileops.Extend(ctx, file, off+n)
}
