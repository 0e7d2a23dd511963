package fuse

import (
	"context"
	"iter"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// A mount whose portal is removed, or closed to FUSE, stays in place and refuses every request. If it were detached,
// programs would write into the directory beneath it.

// mountedPortal is a portal whose calls succeed only while it allows FUSE.
type mountedPortal struct {
	fabric.Portal
	top *mountRoot
}

func allowsFUSE(p *fabric.Policy) bool { return p.Allows("fuse") }

// As implements fabric.Portal.
func (p mountedPortal) As(who fabric.Cred) fabric.FS {
	who.Permit = allowsFUSE
	return p.top.shown.Load().portal.As(who)
}

// RecordAccess implements fabric.AccessRecorder.
func (p mountedPortal) RecordAccess(who fabric.Origin, action, path, why string) {
	fabric.RecordAccess(p.Portal, who, action, path, why)
}

// Refuses reports whether the mount's portal is gone, shows another directory or is closed to FUSE.
func (m *Mount) Refuses() bool { return m.files.refuses() }

func (c *connection) refuses() bool { return !c.portal.Policy().Allows("fuse") }

// closedRoot describes the root of a mount that refuses, so that programs can still tell that it is a mount point.
// It is readable, or the kernel would not pass on a user's question for fabric.PublishedXattr.
func (c *connection) closedRoot() fuse.Attr {
	return fuse.Attr{Ino: uint64(c.root()), Mode: syscall.S_IFDIR | 0o444, Nlink: 2}
}

// gonePortal stands in for the portal of a kept mount that a new process does not have. It keeps the mount's
// description, so that a later process can continue if the portal is back.
type gonePortal struct{ d *description }

func (p gonePortal) Name() string                     { return p.d.Portal }
func (p gonePortal) ID() uint64                       { return p.d.Namespace }
func (p gonePortal) As(fabric.Cred) fabric.FS         { return goneFS(p.d.Root) }
func (gonePortal) Policy() fabric.Policy              { return fabric.Policy{Protocols: []string{"none"}} }
func (gonePortal) Resolve([]byte) (fabric.Ino, error) { return 0, fabric.Stale }
func (gonePortal) Verifier() uint64                   { return 0 }
func (gonePortal) Lapsed() (time.Duration, bool)      { return 0, false }
func (gonePortal) Stale() (time.Duration, bool)       { return 0, false }

func (gonePortal) Watch(fabric.Observer) (fabric.Watcher, func()) { return 0, func() {} }

func (p gonePortal) Handle(fabric.Ino) (h fabric.Handle) {
	copy(h[:], p.d.RootHandle)
	return h
}

// goneFS is the root inode of a gonePortal. It refuses everything.
type goneFS fabric.Ino

func (g goneFS) Root() fabric.Ino                                          { return fabric.Ino(g) }
func (goneFS) StatFS(context.Context) (u fabric.Usage, err error)          { return u, fabric.Denied }
func (goneFS) Stat(context.Context, fabric.Ino) (a fabric.Attr, err error) { return a, fabric.Denied }
func (goneFS) ReadLink(context.Context, fabric.Ino) (string, error)        { return "", fabric.Denied }
func (goneFS) ListXattr(context.Context, fabric.Ino) ([]string, error)     { return nil, fabric.Denied }
func (goneFS) RemoveXattr(context.Context, fabric.Ino, string) error       { return fabric.Denied }
func (goneFS) Discard(context.Context, fabric.Ino) error                   { return fabric.Denied }
func (goneFS) Sync(context.Context, fabric.Ino) error                      { return fabric.Denied }
func (goneFS) Lock(context.Context, fabric.Ino, fabric.Lock) error         { return fabric.Denied }
func (goneFS) TryLock(context.Context, fabric.Ino, fabric.Lock) error      { return fabric.Denied }
func (goneFS) Unlock(context.Context, fabric.Ino, fabric.Lock) error       { return nil }

func (goneFS) TestLock(context.Context, fabric.Ino, fabric.Lock) (l fabric.Lock, free bool, err error) {
	return l, false, fabric.Denied
}

func (goneFS) Lookup(context.Context, fabric.Ino, string) (a fabric.Attr, err error) {
	return a, fabric.Denied
}

func (goneFS) Walk(context.Context, fabric.Ino, []string) ([]fabric.Attr, error) {
	return nil, fabric.Denied
}

func (goneFS) Access(context.Context, fabric.Ino, fabric.Perm) (fabric.Perm, error) {
	return 0, fabric.Denied
}

func (goneFS) SetAttr(context.Context, fabric.Ino, fabric.SetAttr) (c fabric.Change, err error) {
	return c, fabric.Denied
}

func (goneFS) Make(context.Context, fabric.Ino, string, fabric.NodeSpec) (a fabric.Attr, c fabric.Change, err error) {
	return a, c, fabric.Denied
}

func (goneFS) Link(context.Context, fabric.Ino, fabric.Ino, string) (a fabric.Attr, c fabric.Change, err error) {
	return a, c, fabric.Denied
}

func (goneFS) Replace(context.Context, fabric.Ino, fabric.Ino, string, fabric.Cond) (a fabric.Attr, c fabric.Change, err error) {
	return a, c, fabric.Denied
}

func (goneFS) Rename(context.Context, fabric.Ino, string, fabric.Ino, string, fabric.RenameMode) (src, dst fabric.Change, err error) {
	return src, dst, fabric.Denied
}

func (goneFS) Remove(context.Context, fabric.Ino, string, fabric.RemoveKind, fabric.Cond) (c fabric.Change, err error) {
	return c, fabric.Denied
}

func (goneFS) ReadDir(context.Context, fabric.Ino, fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) { yield(fabric.Entry{}, fabric.Denied) }
}

func (goneFS) Open(context.Context, fabric.Ino, fabric.OpenMode) (fabric.File, error) {
	return nil, fabric.Denied
}

func (goneFS) Clone(context.Context, fabric.Ino, []fabric.Part) (c fabric.Change, err error) {
	return c, fabric.Denied
}

func (goneFS) Xattr(context.Context, fabric.Ino, string, []byte) (int, error) {
	return 0, fabric.Denied
}

func (goneFS) SetXattr(context.Context, fabric.Ino, string, []byte, fabric.XattrMode) error {
	return fabric.Denied
}
