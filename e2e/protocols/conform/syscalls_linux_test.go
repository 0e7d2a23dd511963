package conform

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// What system calls on a mount cannot say of fabric.FS.
const (
	noSeveral  cannot = "chmod, truncate and utimensat change one thing each"
	noSpecial  cannot = "the kernel has rules of its own for setuid and setgid bits"
	noNothing  cannot = "the kernel refuses to punch or write nothing"
	noName     cannot = "the kernel has its own answer to what is no name"
	noLinkAttr cannot = "the kernel keeps extended attributes off symbolic links"
	noStranger cannot = "the kernel lets nobody link what is another's (protected_hardlinks)"
)

// mounted is a client made of system calls on a mount. Inodes that it has answered are held by
// a descriptor each, so that calls go by inode, as the interface wants it.
type mounted struct {
	t   *testing.T
	dir string

	mu     sync.Mutex // guards both
	held   map[fabric.Ino]int
	people map[uint32]chan func() // a thread per user
}

func overMount(t *testing.T, dir string) *mounted {
	m := &mounted{t: t, dir: dir, held: map[fabric.Ino]int{}, people: map[uint32]chan func(){}}
	old := unix.Umask(0)
	if _, err := m.hold(unix.AT_FDCWD, dir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		unix.Umask(old)
		for _, fd := range m.held {
			unix.Close(fd)
		}
		for _, work := range m.people {
			close(work)
		}
	})
	return m
}

func (m *mounted) reaches(ino fabric.Ino) bool { return m.fd(ino) >= 0 }

func (m *mounted) As(who fabric.Cred) fabric.FS { return &caller{m: m, who: who} }

// fd is the descriptor of an inode, which can name it and no more.
func (m *mounted) fd(ino fabric.Ino) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if fd, ok := m.held[ino]; ok {
		return fd
	}
	return -1
}

// path names an inode for system calls that take no descriptor.
func (m *mounted) path(ino fabric.Ino) string { return fmt.Sprint("/proc/self/fd/", m.fd(ino)) }

// hold finds a name and keeps its inode.
func (m *mounted) hold(dir int, name string) (fabric.Attr, error) {
	fd, err := unix.Openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fabric.Attr{}, err
	}
	a, err := statFD(fd)
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.held[a.Ino]; ok || err != nil {
		unix.Close(fd)
		return a, err
	}
	m.held[a.Ino] = fd
	return a, nil
}

var fileTypes = map[uint16]fabric.Type{
	unix.S_IFREG: fabric.TypeFile, unix.S_IFDIR: fabric.TypeDir, unix.S_IFLNK: fabric.TypeSymlink, unix.S_IFIFO: fabric.TypeFifo,
	unix.S_IFSOCK: fabric.TypeSocket, unix.S_IFCHR: fabric.TypeChar, unix.S_IFBLK: fabric.TypeBlock,
}

func statFD(fd int) (fabric.Attr, error) {
	var st unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &st); err != nil {
		return fabric.Attr{}, err
	}
	at := func(t unix.StatxTimestamp) fabric.Time { return fabric.Time(t.Sec*1e9 + int64(t.Nsec)) }
	return fabric.Attr{
		Ino: fabric.Ino(st.Ino), Type: fileTypes[st.Mode&unix.S_IFMT], Mode: st.Mode & fabric.ModeAll, UID: st.Uid, GID: st.Gid, Nlink: st.Nlink,
		Rdev: uint64(st.Rdev_major)<<32 | uint64(st.Rdev_minor), Size: int64(st.Size), Atime: at(st.Atime), Mtime: at(st.Mtime), Ctime: at(st.Ctime),
	}, nil
}

// caller is one user's view: its calls are made by a thread that is that user to the kernel.
type caller struct {
	fabric.FS // of the rest nothing is asked
	m         *mounted
	who       fabric.Cred
}

// do makes system calls as the caller.
func (c *caller) do(f func() error) (err error) {
	c.m.mu.Lock()
	work := c.m.people[c.who.UID]
	if work == nil {
		work = make(chan func())
		c.m.people[c.who.UID] = work
		go person(c.m.t, c.who, work)
	}
	c.m.mu.Unlock()
	done := make(chan struct{})
	work <- func() { err = f(); close(done) }
	<-done
	return code(err)
}

// person becomes a user and does what it is told. Its thread ends with it.
func person(t *testing.T, who fabric.Cred, work chan func()) {
	runtime.LockOSThread()
	if who.UID != 0 {
		groups := append([]uint32{who.GID}, who.Groups...)
		const same = ^uintptr(0)
		_, _, a := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0)
		_, _, b := unix.RawSyscall(unix.SYS_SETRESGID, same, uintptr(who.GID), same)
		_, _, c := unix.RawSyscall(unix.SYS_SETRESUID, same, uintptr(who.UID), same)
		if a != 0 || b != 0 || c != 0 {
			t.Errorf("cannot be user %d: %v, %v, %v", who.UID, a, b, c)
		}
	}
	for f := range work {
		f()
	}
}

var codes = map[syscall.Errno]fabric.Code{
	unix.ENOENT: fabric.NotExist, unix.EEXIST: fabric.Exist, unix.ENOTDIR: fabric.NotDir, unix.EISDIR: fabric.IsDir, unix.ENOTEMPTY: fabric.NotEmpty,
	unix.EACCES: fabric.Denied, unix.EPERM: fabric.NotOwner, unix.EROFS: fabric.ReadOnly, unix.EINVAL: fabric.Invalid, unix.ENAMETOOLONG: fabric.NameTooLong,
	unix.EFBIG: fabric.TooBig, unix.ELOOP: fabric.Loop, unix.EMLINK: fabric.TooManyLinks, unix.EOPNOTSUPP: fabric.Unsupported, unix.ENODATA: fabric.NoXattr,
	unix.ESTALE: fabric.Stale, unix.ENOSPC: fabric.NoSpace, unix.EIO: fabric.Unavailable, unix.EINTR: fabric.Canceled, unix.EBADF: fabric.Denied,
	unix.ERANGE: fabric.Invalid, unix.E2BIG: fabric.TooBig,
}

// code is an errno in fabric's words.
func code(err error) error {
	var e syscall.Errno
	if errors.As(err, &e) && codes[e] != fabric.OK {
		return codes[e]
	}
	return err
}

// in makes system calls in a directory. A directory that was removed has no names: fabric says that it
// is gone.
func (c *caller) in(dir fabric.Ino, name string, f func(fd int) error) error {
	if fabric.CheckName(name) == fabric.Invalid {
		return noName
	}
	fd := c.m.fd(dir)
	err := c.do(func() error { return f(fd) })
	if err != nil {
		if a, e := statFD(fd); e != nil || a.Nlink == 0 {
			return fabric.Stale
		}
	}
	return err
}

// found gives the attributes of a name, as root: who made it need not be able to.
func (c *caller) found(dir fabric.Ino, name string) (fabric.Attr, error) {
	a, err := c.m.hold(c.m.fd(dir), name)
	return a, code(err)
}

func (c *caller) Stat(_ context.Context, ino fabric.Ino) (fabric.Attr, error) {
	a, err := statFD(c.m.fd(ino))
	if err == nil && a.Nlink == 0 && a.Type != fabric.TypeFile { // only our descriptor is left of it
		return fabric.Attr{}, fabric.Stale
	}
	return a, code(err)
}

func (c *caller) Lookup(ctx context.Context, dir fabric.Ino, name string) (a fabric.Attr, err error) {
	err = c.in(dir, name, func(fd int) error {
		a, err = c.m.hold(fd, name)
		return err
	})
	return a, err
}

func (c *caller) Make(_ context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	if spec.Mode&(fabric.ModeSetuid|fabric.ModeSetgid) != 0 {
		return fabric.Attr{}, fabric.Change{}, noSpecial
	}
	var kind uint16
	for bits, t := range fileTypes {
		if t == spec.Type {
			kind = bits
		}
	}
	switch {
	case kind == 0 || spec.Type == fabric.TypeSymlink && spec.Target == "":
		return fabric.Attr{}, fabric.Change{}, noNode
	case spec.Verifier != 0 || spec.Rdev != 0:
		return fabric.Attr{}, fabric.Change{}, cannot("the kernel has no verifiers, and lets no user make a device")
	}
	err := c.in(dir, name, func(fd int) error {
		switch spec.Type {
		case fabric.TypeFifo, fabric.TypeSocket:
			return unix.Mknodat(fd, name, uint32(kind|spec.Mode), 0)
		case fabric.TypeDir:
			return unix.Mkdirat(fd, name, uint32(spec.Mode))
		case fabric.TypeSymlink:
			return unix.Symlinkat(spec.Target, fd, name)
		}
		f, err := unix.Openat(fd, name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_CLOEXEC, uint32(spec.Mode))
		if err != nil {
			return err
		}
		return unix.Close(f)
	})
	if err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	a, err := c.found(dir, name)
	return a, fabric.Change{}, err
}

func (c *caller) Link(_ context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	if c.who.UID != 0 {
		return fabric.Attr{}, fabric.Change{}, noStranger
	}
	from := c.m.path(ino)
	err := c.in(dir, name, func(fd int) error { return unix.Linkat(unix.AT_FDCWD, from, fd, name, unix.AT_SYMLINK_FOLLOW) })
	if err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	a, err := c.found(dir, name)
	return a, fabric.Change{}, err
}

func (c *caller) Rename(_ context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode) (src, dst fabric.Change, err error) {
	if fabric.CheckName(name) == fabric.Invalid {
		return src, dst, noName
	}
	flags := [...]uint{0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE}[m]
	b := c.m.fd(to)
	err = c.in(from, old, func(a int) error { return unix.Renameat2(a, old, b, name, flags) })
	if a, e := statFD(b); err != nil && (e != nil || a.Nlink == 0) {
		err = fabric.Stale
	}
	return src, dst, err
}

func (c *caller) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, _ fabric.Cond) (ch fabric.Change, err error) {
	flags := 0
	if k == fabric.RemoveAny {
		if a, err := c.m.hold(c.m.fd(dir), name); err == nil && a.Type == fabric.TypeDir {
			k = fabric.RemoveDir
		}
	}
	if k == fabric.RemoveDir {
		flags = unix.AT_REMOVEDIR
	}
	return ch, c.in(dir, name, func(fd int) error { return unix.Unlinkat(fd, name, flags) })
}

func (c *caller) SetAttr(_ context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	path := c.m.path(ino)
	const times = fabric.SetAtime | fabric.SetMtime | fabric.SetAtimeNow | fabric.SetMtimeNow
	switch {
	case set.Set == 0:
		return ch, nil
	case set.Set&(fabric.SetKillPriv|fabric.SetGuard) != 0:
		return ch, noKillPriv
	case set.Set == fabric.SetMode && set.Mode&(fabric.ModeSetuid|fabric.ModeSetgid) != 0:
		return ch, noSpecial
	case set.Set == fabric.SetMode:
		return ch, c.do(func() error { return unix.Chmod(path, uint32(set.Mode)) })
	case set.Set == fabric.SetSize:
		return ch, c.do(func() error { return unix.Truncate(path, set.Size) })
	case set.Set&^times != 0:
		return ch, noSeveral
	case set.Set == fabric.SetAtimeNow, set.Set == fabric.SetMtimeNow:
		return ch, noOneTime
	}
	one := func(at fabric.Time, is, now fabric.SetBits) unix.Timespec {
		switch {
		case set.Set&is != 0:
			return unix.NsecToTimespec(int64(at))
		case set.Set&now != 0:
			return unix.Timespec{Nsec: unix.UTIME_NOW}
		}
		return unix.Timespec{Nsec: unix.UTIME_OMIT}
	}
	ts := []unix.Timespec{one(set.Atime, fabric.SetAtime, fabric.SetAtimeNow), one(set.Mtime, fabric.SetMtime, fabric.SetMtimeNow)}
	return ch, c.do(func() error { return unix.UtimesNanoAt(unix.AT_FDCWD, path, ts, 0) })
}

func (c *caller) ReadDir(_ context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	if from.ByName {
		return listing(nil, noOrder)
	}
	var list []fabric.Entry
	path := c.m.path(dir)
	err := c.do(func() error {
		fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		_, err = unix.Seek(fd, int64(from.After), unix.SEEK_SET)
		page := make([]byte, 1024)
		for n := 1; n > 0 && err == nil; {
			n, err = unix.Getdents(fd, page)
			for p := page[:max(n, 0)]; len(p) > 0; p = p[binary.NativeEndian.Uint16(p[16:]):] { // linux_dirent64
				e := fabric.Entry{Name: unix.ByteSliceToString(p[19:]), Cookie: fabric.Cookie(binary.NativeEndian.Uint64(p[8:]))}
				if e.Attr.Ino = fabric.Ino(binary.NativeEndian.Uint64(p)); e.Cookie >= fabric.FirstCookie {
					list = append(list, e)
				}
			}
		}
		return err
	})
	return listing(list, err)
}

func (c *caller) ReadLink(_ context.Context, ino fabric.Ino) (string, error) {
	if !c.isLink(ino) {
		return "", cannot("the kernel asks only symbolic links for a target")
	}
	p := make([]byte, fabric.MaxTarget+1)
	n, err := unix.Readlinkat(c.m.fd(ino), "", p)
	return string(p[:max(n, 0)]), code(err)
}

func (c *caller) Xattr(_ context.Context, ino fabric.Ino, name string, p []byte) (n int, err error) {
	if c.isLink(ino) {
		return 0, noLinkAttr
	}
	path := c.m.path(ino)
	err = c.do(func() error { n, err = unix.Getxattr(path, name, p); return err })
	return n, err
}

func (c *caller) ListXattr(_ context.Context, ino fabric.Ino) (list []string, err error) {
	p := make([]byte, 64<<10)
	n, err := unix.Listxattr(c.m.path(ino), p)
	for name := range strings.SplitSeq(string(p[:max(n, 0)]), "\x00") {
		if name != "" {
			list = append(list, name)
		}
	}
	return list, code(err)
}

func (c *caller) SetXattr(_ context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if c.isLink(ino) {
		return noLinkAttr
	}
	if len(name) > fabric.MaxXattrName {
		return noName
	}
	if c.isSticky(ino) {
		return noStickyAttr
	}
	path, flags := c.m.path(ino), [...]int{0, unix.XATTR_CREATE, unix.XATTR_REPLACE}[m]
	return c.do(func() error { return unix.Setxattr(path, name, value, flags) })
}

const (
	noStickyAttr cannot = "the kernel lets only the owner change the attributes of a sticky directory"
	noOneTime    cannot = "the kernel lets only the owner set one time without the other"
)

func (c *caller) isSticky(ino fabric.Ino) bool {
	a, err := statFD(c.m.fd(ino))
	return err == nil && a.Type == fabric.TypeDir && a.Mode&fabric.ModeSticky != 0
}

func (c *caller) isLink(ino fabric.Ino) bool {
	a, err := statFD(c.m.fd(ino))
	return err == nil && a.Type == fabric.TypeSymlink
}

func (c *caller) RemoveXattr(_ context.Context, ino fabric.Ino, name string) error {
	if c.isLink(ino) {
		return noLinkAttr
	}
	if c.isSticky(ino) {
		return noStickyAttr
	}
	path := c.m.path(ino)
	return c.do(func() error { return unix.Removexattr(path, name) })
}

func (c *caller) Open(_ context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	flags := [...]int{fabric.OpenRead: unix.O_RDONLY, fabric.OpenWrite: unix.O_WRONLY, fabric.OpenRead | fabric.OpenWrite: unix.O_RDWR}[m]
	if a, err := statFD(c.m.fd(ino)); err == nil && a.Type != fabric.TypeFile {
		return nil, noOpen
	}
	path := c.m.path(ino)
	f := &openFile{c: c, ino: ino}
	err := c.do(func() (err error) {
		if f.fd, err = unix.Open(path, flags|unix.O_CLOEXEC, 0); err == nil && m&fabric.OpenWrite != 0 {
			f.end, err = unix.Open(path, unix.O_WRONLY|unix.O_APPEND|unix.O_CLOEXEC, 0)
		}
		return err
	})
	return f, err
}

// openFile is a file that the caller has open, and again to append to it.
type openFile struct {
	c       *caller
	ino     fabric.Ino
	fd, end int
}

func (f *openFile) Ino() fabric.Ino { return f.ino }

func (f *openFile) Stat(context.Context) (fabric.Attr, error) {
	a, err := statFD(f.fd)
	return a, code(err)
}

func (f *openFile) ReadAt(_ context.Context, p []byte, off int64) (n int, err error) {
	for {
		k, err := unix.Pread(f.fd, p[n:], off+int64(n))
		if n += max(k, 0); err != nil || k == 0 || n == len(p) {
			return n, code(err)
		}
	}
}

// after is the change that a call made.
func (f *openFile) after(err error) (ch fabric.Change, _ error) {
	if err == nil {
		ch.After, err = statFD(f.fd)
	}
	return ch, code(err)
}

func (f *openFile) WriteAt(_ context.Context, p []byte, off int64) (int, fabric.Change, error) {
	var n int
	err := f.c.do(func() (err error) { n, err = unix.Pwrite(f.fd, p, off); return err })
	ch, err := f.after(err)
	return n, ch, err
}

func (f *openFile) Append(_ context.Context, p []byte) (int64, fabric.Change, error) {
	if f.end == 0 {
		return 0, fabric.Change{}, fabric.Denied
	}
	var n int
	err := f.c.do(func() (err error) { n, err = unix.Write(f.end, p); return err })
	if err != nil {
		return 0, fabric.Change{}, code(err)
	}
	at, err := unix.Seek(f.end, 0, unix.SEEK_CUR)
	ch, err := f.after(err)
	return at - int64(n), ch, err
}

func (f *openFile) Punch(_ context.Context, off, n int64) (fabric.Change, error) {
	if n == 0 {
		return fabric.Change{}, noNothing
	}
	if off > fabric.MaxFileSize-n { // fallocate accepts a hole beyond the largest file
		return fabric.Change{}, noSign
	}
	return f.after(f.c.do(func() error { return unix.Fallocate(f.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n) }))
}

func (f *openFile) NextData(_ context.Context, off int64) (start, end int64, err error) {
	if off < 0 {
		return 0, 0, noSign
	}
	a, err := statFD(f.fd)
	if err != nil {
		return 0, 0, code(err)
	}
	if start, err = unix.Seek(f.fd, off, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
		return a.Size, a.Size, nil
	} else if err != nil {
		return 0, 0, code(err)
	}
	end, err = unix.Seek(f.fd, start, unix.SEEK_HOLE)
	return start, end, code(err)
}

func (f *openFile) Sync(context.Context) error { return code(unix.Fsync(f.fd)) }

func (f *openFile) Close(context.Context) error {
	if f.end != 0 {
		unix.Close(f.end)
	}
	return code(unix.Close(f.fd))
}
