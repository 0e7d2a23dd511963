package conform

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"math"
	"sync"
	"syscall"

	"github.com/spokefs/spokefs/fabric"
)

// The procedures of RFC 1813 section 3.3.
const (
	procGetAttr = 1 + iota
	procSetAttr
	procLookup
	procAccess
	procReadLink
	procRead
	procWrite
	procCreate
	procMkdir
	procSymlink
	procMknod
	procRemove
	procRmdir
	procRename
	procLink
	_
	procReadDirPlus
	procFSStat
	_
	_
	procCommit
)

// overNFS is a client made of calls on one connection, which shares no code with the server.
type overNFS struct {
	portal fabric.Portal
	mu     sync.Mutex // guards conn
	conn   *rawNFS
}

func (o *overNFS) As(who fabric.Cred) fabric.FS { return &nfsCaller{overNFS: o, who: who} }

// reaches: a file that is open and has no name is stale to NFS, and its times are from 1970 to 2106.
func (o *overNFS) reaches(ino fabric.Ino) bool {
	a := truth(o.portal, ino)
	return a.Ino == 0 || a.Nlink > 0 && nfsHasTime(a.Mtime)
}

func nfsHasTime(t fabric.Time) bool { return t >= 0 && t/1e9 < math.MaxUint32 }

func (o *overNFS) handle(ino fabric.Ino) []byte {
	h := o.portal.Handle(ino)
	return h[:]
}

type nfsCaller struct {
	fabric.FS // of the rest nothing is asked
	*overNFS
	who fabric.Cred
}

// nfsCodes are the statuses that are not Linux's errno.
var nfsCodes = map[uint32]fabric.Code{63: fabric.NameTooLong, 66: fabric.NotEmpty, 70: fabric.Stale, 10002: fabric.Precondition}

const nfsJukebox = 10008

// call calls a procedure on an inode. The reply of one that failed reads as zeros.
func (c *nfsCaller) call(proc int, ino fabric.Ino, args ...any) (*nfsReply, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn.uid, c.conn.groups = c.who.UID, c.who.Groups
	for {
		switch status, p := c.conn.nfs(proc, c.handle(ino), raw(x(args...))); {
		case status == 0:
			return &nfsReply{bytes.NewBuffer(p)}, nil
		case status == nfsJukebox: // as Linux does, call again with a new XID
		case nfsCodes[status] != 0:
			return &nfsReply{new(bytes.Buffer)}, nfsCodes[status]
		default:
			return &nfsReply{new(bytes.Buffer)}, code(syscall.Errno(status))
		}
	}
}

type nfsReply struct{ *bytes.Buffer }

func (r *nfsReply) word() uint32 {
	var p [4]byte
	r.Read(p[:])
	return binary.BigEndian.Uint32(p[:])
}

func (r *nfsReply) hyper() int64      { return int64(r.word())<<32 | int64(r.word()) }
func (r *nfsReply) time() fabric.Time { return fabric.Time(r.word())*1e9 + fabric.Time(r.word()) }

func (r *nfsReply) opaque() []byte {
	n := int(r.word())
	return r.Next(n + -n&3)[:n]
}

var nfsTypes = []byte{0, byte(fabric.TypeFile), byte(fabric.TypeDir), byte(fabric.TypeBlock), byte(fabric.TypeChar),
	byte(fabric.TypeSymlink), byte(fabric.TypeSocket), byte(fabric.TypeFifo)}

func (r *nfsReply) attr() fabric.Attr {
	a := fabric.Attr{Type: fabric.Type(nfsTypes[r.word()]), Mode: uint16(r.word()), Nlink: r.word(), UID: r.word(), GID: r.word(),
		Size: r.hyper(), Used: r.hyper(), Rdev: uint64(r.hyper())}
	r.hyper() // fsid
	a.Ino, a.Atime, a.Mtime, a.Ctime = fabric.Ino(r.hyper()), r.time(), r.time(), r.time()
	return a
}

func (r *nfsReply) postAttr() (a fabric.Attr) {
	if r.word() != 0 {
		a = r.attr()
	}
	return a
}

func (r *nfsReply) wcc() (ch fabric.Change) {
	if r.word() != 0 {
		ch.Before = fabric.Version{Size: r.hyper(), Mtime: r.time(), Ctime: r.time()}
	}
	ch.After = r.postAttr()
	return ch
}

// object reads a handle and the attributes of what it must name.
func (c *nfsCaller) object(r *nfsReply) fabric.Attr {
	h, a := r.opaque(), r.postAttr()
	if a.Ino != 0 && !bytes.Equal(h, c.handle(a.Ino)) {
		c.conn.t.Errorf("inode %#x came with the handle %x", a.Ino, h)
	}
	return a
}

func nfsTime(t fabric.Time) raw { return x(uint32(t/1e9), uint32(t%1e9)) }

// sattr encodes a sattr3, and the guard that SETATTR has behind it.
func sattr(set fabric.SetAttr) (attrs, guard raw) {
	optional := func(bit fabric.SetBits, how int, v any) raw {
		if set.Set&bit == 0 {
			return x(0)
		}
		return x(how, v)
	}
	time := func(given, now fabric.SetBits, t fabric.Time) raw {
		if set.Set&now != 0 {
			return x(1)
		}
		return optional(given, 2, nfsTime(t))
	}
	attrs = x(optional(fabric.SetMode, 1, int(set.Mode)), optional(fabric.SetUID, 1, set.UID), optional(fabric.SetGID, 1, set.GID),
		optional(fabric.SetSize, 1, uint64(set.Size)),
		time(fabric.SetAtime, fabric.SetAtimeNow, set.Atime), time(fabric.SetMtime, fabric.SetMtimeNow, set.Mtime))
	return attrs, optional(fabric.SetGuard, 1, nfsTime(set.Guard))
}

func (c *nfsCaller) StatFS(context.Context) (u fabric.Usage, _ error) {
	r, err := c.call(procFSStat, fabric.RootIno)
	r.postAttr()
	u.Bytes, u.FreeBytes, _, u.Inodes, u.FreeInodes = r.hyper(), r.hyper(), r.hyper(), r.hyper(), r.hyper()
	return u, err
}

func (c *nfsCaller) Stat(_ context.Context, ino fabric.Ino) (fabric.Attr, error) {
	r, err := c.call(procGetAttr, ino)
	return r.attr(), err
}

func (c *nfsCaller) Lookup(_ context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	r, err := c.call(procLookup, dir, name)
	return c.object(r), err
}

func (c *nfsCaller) Access(_ context.Context, ino fabric.Ino, want fabric.Perm) (got fabric.Perm, _ error) {
	r, err := c.call(procAccess, ino, 0x3f)
	r.postAttr()
	bits := r.word()
	for mask, perm := range map[uint32]fabric.Perm{0x01: fabric.PermRead, 0x04: fabric.PermWrite, 0x22: fabric.PermExec} {
		if bits&mask != 0 {
			got |= perm
		}
	}
	return got & want, err
}

func (c *nfsCaller) SetAttr(_ context.Context, ino fabric.Ino, set fabric.SetAttr) (fabric.Change, error) {
	if set.Set&fabric.SetKillPriv != 0 {
		return fabric.Change{}, noKillPriv
	}
	if set.Size < 0 || !nfsHasTime(set.Mtime) {
		return fabric.Change{}, noSign
	}
	attrs, guard := sattr(set)
	r, err := c.call(procSetAttr, ino, attrs, guard)
	return r.wcc(), err
}

func (c *nfsCaller) Make(_ context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	const guarded, exclusive = 1, 2
	mode, _ := sattr(fabric.SetAttr{Set: fabric.SetMode, Mode: spec.Mode})
	kind := bytes.IndexByte(nfsTypes, byte(spec.Type))
	proc, args := procMknod, x(kind, mode)
	switch {
	case name == "" || kind <= 0:
		return fabric.Attr{}, fabric.Change{}, noNode
	case spec.Verifier != 0:
		proc, args = procCreate, x(exclusive, spec.Verifier)
	case spec.Type == fabric.TypeFile:
		proc, args = procCreate, x(guarded, mode)
	case spec.Type == fabric.TypeDir:
		proc, args = procMkdir, mode
	case spec.Type == fabric.TypeSymlink:
		proc, args = procSymlink, x(mode, spec.Target)
	case spec.Type == fabric.TypeChar || spec.Type == fabric.TypeBlock:
		args = x(kind, mode, spec.Rdev)
	}
	r, err := c.call(proc, dir, name, raw(args))
	r.word() // a handle follows
	return c.object(r), r.wcc(), err
}

func (c *nfsCaller) Link(_ context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	r, err := c.call(procLink, ino, c.handle(dir), name)
	return r.postAttr(), r.wcc(), err
}

func (c *nfsCaller) Rename(_ context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode) (src, dst fabric.Change, _ error) {
	if m != fabric.RenameReplace {
		return src, dst, cannot("RENAME has no flags")
	}
	r, err := c.call(procRename, from, old, c.handle(to), name)
	return r.wcc(), r.wcc(), err
}

func (c *nfsCaller) Remove(_ context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, _ fabric.Cond) (fabric.Change, error) {
	if k != fabric.RemoveDir {
		if r, err := c.call(procRemove, dir, name); k == fabric.RemoveFile || err != fabric.IsDir {
			return r.wcc(), err
		}
	}
	r, err := c.call(procRmdir, dir, name)
	return r.wcc(), err
}

func (c *nfsCaller) ReadDir(_ context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	if from.ByName {
		return listing(nil, noOrder)
	}
	var list []fabric.Entry
	for {
		const page = 2048 // small, so that there are several
		r, err := c.call(procReadDirPlus, dir, uint64(from.After), uint64(0), page, page)
		r.postAttr()
		r.hyper() // the verifier
		for r.word() != 0 {
			ino := fabric.Ino(r.hyper())
			e := fabric.Entry{Name: string(r.opaque()), Cookie: fabric.Cookie(r.hyper()), Attr: r.postAttr()}
			if r.word() != 0 {
				r.opaque()
			}
			if e.Attr.Ino, from.After = ino, e.Cookie; e.Cookie >= fabric.FirstCookie {
				list = append(list, e)
			}
		}
		if err != nil || r.word() != 0 {
			return listing(list, err)
		}
	}
}

func (c *nfsCaller) ReadLink(_ context.Context, ino fabric.Ino) (string, error) {
	r, err := c.call(procReadLink, ino)
	r.postAttr()
	return string(r.opaque()), err
}

// Open asks ACCESS, as kernels do.
func (c *nfsCaller) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if truth(c.portal, ino).Type != fabric.TypeFile {
		return nil, noOpen
	}
	want := [...]fabric.Perm{0, fabric.PermRead, fabric.PermWrite, fabric.PermRead | fabric.PermWrite}[m]
	got, err := c.Access(ctx, ino, want)
	if err == nil && got != want {
		err = fabric.Denied
	}
	return &nfsFile{c: c, ino: ino, opened: want}, err
}

type nfsFile struct {
	fabric.File // of the rest nothing is asked
	c           *nfsCaller
	ino         fabric.Ino
	opened      fabric.Perm
}

// may says why a READ or WRITE would not mean what the call does.
func (f *nfsFile) may(want fabric.Perm, off int64) error {
	if a := truth(f.c.portal, f.ino); f.c.who.May(&a, want&f.opened) == 0 {
		return cannot("the server does not know what a file was opened for")
	}
	if off < 0 {
		return noSign
	}
	return nil
}

func (f *nfsFile) ReadAt(_ context.Context, p []byte, off int64) (n int, err error) {
	if err := f.may(fabric.PermRead, off); err != nil {
		return 0, err
	}
	for {
		r, err := f.c.call(procRead, f.ino, uint64(off)+uint64(n), len(p)-n)
		_, _, eof := r.postAttr(), r.word(), r.word()
		if n += copy(p[n:], r.opaque()); err != nil || eof != 0 || n == len(p) {
			return n, err
		}
	}
}

func (f *nfsFile) WriteAt(_ context.Context, p []byte, off int64) (int, fabric.Change, error) {
	if err := f.may(fabric.PermWrite, off); err != nil {
		return 0, fabric.Change{}, err
	}
	r, err := f.c.call(procWrite, f.ino, uint64(off), len(p), 0, p)
	ch := r.wcc()
	return int(r.word()), ch, err
}

func (f *nfsFile) Sync(context.Context) error {
	_, err := f.c.call(procCommit, f.ino, uint64(0), 0)
	return err
}

func (f *nfsFile) Close(context.Context) error { return nil }
