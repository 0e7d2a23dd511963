package fuse

import (
	"context"
	"iter"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// openFile is a file that the kernel has open.
type openFile struct {
	file  fabric.File
	write bool
	locks fileLocks
}

// openDir is a directory that the kernel is listing.
type openDir struct {
	next  func() (fabric.Entry, error, bool)
	stop  func()
	abort func()        // ends a call of next that waits
	at    uint64        // the offset that next goes on from
	held  *fabric.Entry // did not fit the last answer
	asked uint64        // files.drops when next began: it keeps a page from one request to another
}

func (f *files) file(fh uint64) *openFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open[fh]
}

// opened opens an inode as the flags of open(2) say, beside those of m, and fills the answer.
func (f *files) opened(ctx context.Context, fs fabric.FS, a *fabric.Attr, flags uint32, m fabric.OpenMode, out *fuse.OpenOut) error {
	switch flags & syscall.O_ACCMODE {
	case syscall.O_RDONLY:
		m |= fabric.OpenRead
	case syscall.O_WRONLY:
		m |= fabric.OpenWrite
	case syscall.O_RDWR:
		m |= fabric.OpenRead | fabric.OpenWrite
	default:
		return fabric.Invalid
	}
	o := &openFile{write: m&fabric.OpenWrite != 0}
	file, err := fs.Open(ctx, a.Ino, m)
	if err != nil {
		return err
	}
	o.file = file
	switch {
	case o.write:
		out.OpenFlags |= fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES
	case a.Fresh > 0:
		out.OpenFlags |= fuse.FOPEN_KEEP_CACHE
	default:
		out.OpenFlags |= fuse.FOPEN_DIRECT_IO // what has no lease is not kept
	}
	if f.readOnly && !o.write {
		out.OpenFlags |= fuse.FOPEN_NOFLUSH // a close has nothing to tell, locks neither: a request less
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next++
	out.Fh = f.next
	f.open[out.Fh] = o
	return nil
}

// Create implements fuse.RawFileSystem. It starts over if another site removes the file before it is open.
func (f *files) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	for range maxRaces {
		if err := f.create(ctx, in, name, out); fabric.CodeOf(err) != fabric.Stale {
			return f.status(err)
		}
	}
	return f.status(fabric.Stale)
}

// create makes and opens a file. The mode bits do not bind the open that creates (N14).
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
		err = f.opened(ctx, fs, &a, in.Flags, m, &out.OpenOut)
	}
	if err != nil {
		return err
	}
	if taken && in.Flags&syscall.O_TRUNC != 0 { // the kernel takes the file for new, and will not ask
		cut, err := fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetSize})
		if err != nil {
			f.Release(nil, &fuse.ReleaseIn{Fh: out.Fh})
			return err
		}
		a = cut.After
	}
	f.entry(&a, &out.EntryOut)
	return nil
}

// openToExecute is the kernel's flag for the open that execve makes.
const openToExecute = 0x20

// Open implements fuse.RawFileSystem.
func (f *files) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	fs := f.as(ctx, &in.InHeader)
	a, err := fs.Stat(ctx, f.ino(in.NodeId))
	if err == nil && in.Flags&openToExecute != 0 { // running a program needs no permission to read it
		if may, _ := fs.Access(ctx, a.Ino, fabric.PermExec); may != 0 {
			fs = f.portal.As(fabric.Cred{From: f.from, Commit: fabric.CommitSync})
		}
	}
	if err == nil {
		err = f.opened(ctx, fs, &a, in.Flags, 0, out)
	}
	f.retries.end(in.Pid)
	return f.status(f.retries.expect(in.Pid, err))
}

// Read implements fuse.RawFileSystem.
func (f *files) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o := f.file(in.Fh)
	if o == nil {
		return nil, fuse.EBADF
	}
	n, err := o.file.ReadAt(ctx, buf[:min(int(in.Size), len(buf))], int64(in.Offset))
	if err != nil {
		return nil, f.status(err)
	}
	return fuse.ReadResultData(buf[:n]), fuse.OK
}

// Write implements fuse.RawFileSystem. Written-back pages of a shared map come here too, and go
// where they belong also in a file opened with O_APPEND.
func (f *files) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	o := f.file(in.Fh)
	if o == nil {
		return 0, fuse.EBADF
	}
	if in.Flags&syscall.O_APPEND != 0 && in.WriteFlags&fuse.WRITE_CACHE == 0 {
		if _, _, err := o.file.Append(ctx, data); err != nil {
			return 0, f.status(err)
		}
		return uint32(len(data)), fuse.OK
	}
	n, _, err := o.file.WriteAt(ctx, data, int64(in.Offset))
	return uint32(n), f.status(err)
}

// Fsync implements fuse.RawFileSystem.
func (f *files) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o := f.file(in.Fh)
	if o == nil {
		return fuse.EBADF
	}
	return f.status(o.file.Sync(ctx))
}

// Release implements fuse.RawFileSystem.
func (f *files) Release(cancel <-chan struct{}, in *fuse.ReleaseIn) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	f.mu.Lock()
	o := f.open[in.Fh]
	delete(f.open, in.Fh)
	f.mu.Unlock()
	f.releaseLocks(cancel, in, o)
	if o != nil {
		o.file.Close(ctx)
	}
}

// Lseek implements fuse.RawFileSystem: SEEK_DATA and SEEK_HOLE.
func (f *files) Lseek(cancel <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	o := f.file(in.Fh)
	if o == nil {
		return fuse.EBADF
	}
	a, err := o.file.Stat(ctx)
	if err != nil {
		return f.status(err)
	}
	off := int64(in.Offset)
	if off >= a.Size {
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

// Fallocate implements fuse.RawFileSystem: holes can be punched, and a file grows as asked. Space is
// not set aside: it is credit at the hub, not blocks.
func (f *files) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	o := f.file(in.Fh)
	if o == nil {
		return fuse.EBADF
	}
	switch in.Mode {
	case unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE:
		_, err := o.file.Punch(ctx, int64(in.Offset), int64(in.Length))
		return f.status(err)
	case unix.FALLOC_FL_KEEP_SIZE:
		return fuse.OK
	case 0:
	default:
		return fuse.Status(syscall.EOPNOTSUPP)
	}
	return f.status(extend(ctx, o.file, int64(in.Offset+in.Length)))
}

// extend makes a file at least size bytes long. Reading the size and then setting it would cut off what
// another site writes in between.
func extend(ctx context.Context, file fabric.File, size int64) error {
	a, err := file.Stat(ctx)
	if err != nil || a.Size >= size {
		return err
	}
	e, ok := file.(fabric.Extender)
	if !ok {
		return fabric.Unsupported
	}
	_, err = e.Extend(ctx, size)
	return err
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
	if err != nil {
		return f.status(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next++
	out.Fh = f.next
	f.dirs[out.Fh] = &openDir{}
	return fuse.OK
}

// ReleaseDir implements fuse.RawFileSystem.
func (f *files) ReleaseDir(in *fuse.ReleaseIn) {
	f.mu.Lock()
	d := f.dirs[in.Fh]
	delete(f.dirs, in.Fh)
	f.mu.Unlock()
	if d != nil && d.stop != nil {
		d.stop()
	}
}

// FsyncDir implements fuse.RawFileSystem.
func (f *files) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	return f.status(f.as(ctx, &in.InHeader).Sync(ctx, f.ino(in.NodeId)))
}

// ReadDir implements fuse.RawFileSystem.
func (f *files) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return f.listed(cancel, in, func(e *fabric.Entry, d fuse.DirEntry, _ uint64) bool { return out.AddDirEntry(d) })
}

// ReadDirPlus implements fuse.RawFileSystem.
func (f *files) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return f.listed(cancel, in, func(e *fabric.Entry, d fuse.DirEntry, asked uint64) bool {
		o := out.AddDirLookupEntry(d)
		if o == nil {
			return false
		}
		if e != nil && e.Attr.Type != fabric.TypeNone {
			f.found(in.NodeId, e.Name, e.Attr, asked, o)
		}
		return true
	})
}

// listed answers one page of a listing. Offsets are the entries' cookies; . and .. are 1 and 2.
func (f *files) listed(cancel <-chan struct{}, in *fuse.ReadIn, add func(e *fabric.Entry, d fuse.DirEntry, asked uint64) bool) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	f.mu.Lock()
	d := f.dirs[in.Fh]
	f.mu.Unlock()
	if d == nil {
		return fuse.EBADF
	}
	at := in.Offset
	for ; at < 2; at++ {
		name := [...]string{".", ".."}[at]
		if !add(nil, fuse.DirEntry{Name: name, Ino: in.NodeId, Mode: syscall.S_IFDIR, Off: at + 1}, 0) {
			return fuse.OK
		}
	}
	if d.next == nil || d.at != at {
		if d.stop != nil {
			d.stop()
		}
		from := fabric.Pos{After: fabric.Cookie(at)}
		listing, abort := context.WithCancel(context.Background()) // it outlives this request
		next, stop := iter.Pull2(f.as(ctx, &in.InHeader).ReadDir(listing, f.ino(in.NodeId), from))
		d.next, d.stop, d.abort = next, func() { stop(); abort() }, abort
		d.at, d.held, d.asked = at, nil, f.drops.Load()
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
				return fuse.OK
			}
			if err != nil {
				d.stop()
				d.next, d.stop = nil, nil
				return f.status(err)
			}
			e = &got
		}
		d.held = nil
		if !add(e, fuse.DirEntry{Name: e.Name, Ino: uint64(e.Attr.Ino), Mode: typeBits[e.Attr.Type], Off: uint64(e.Cookie)}, d.asked) {
			d.held = e
			return fuse.OK
		}
		d.at = uint64(e.Cookie)
	}
}
