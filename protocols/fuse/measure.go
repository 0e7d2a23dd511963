package fuse

import (
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric/observe"
)

// operation is a request of the kernel that is measured.
type operation uint8

const (
	opCreate operation = iota
	opOpen
	opRead
	opWrite
	opFsync
	opRelease
	opLseek
	opFallocate
	opCopyFileRange
	opOpenDir
	opFsyncDir
	opReadDir
	opReadDirPlus
	opGetLk
	opSetLk
	opSetLkw
	opFlush
	opLookup
	opGetAttr
	opSetAttr
	opMknod
	opMkdir
	opSymlink
	opReadlink
	opLink
	opUnlink
	opRmdir
	opRename
	opAccess
	opGetXAttr
	opListXAttr
	opSetXAttr
	opRemoveXAttr
	opStatFs
	opTmpfile
	operations
)

var operationNames = [operations]string{
	opCreate: "create", opOpen: "open", opRead: "read", opWrite: "write", opFsync: "fsync",
	opRelease: "release", opLseek: "lseek", opFallocate: "fallocate", opCopyFileRange: "copy_file_range", opOpenDir: "opendir",
	opFsyncDir: "fsyncdir", opReadDir: "readdir", opReadDirPlus: "readdirplus", opGetLk: "getlk", opSetLk: "setlk",
	opSetLkw: "setlkw", opFlush: "flush", opLookup: "lookup", opGetAttr: "getattr", opSetAttr: "setattr",
	opMknod: "mknod", opMkdir: "mkdir", opSymlink: "symlink", opReadlink: "readlink", opLink: "link",
	opUnlink: "unlink", opRmdir: "rmdir", opRename: "rename", opAccess: "access", opGetXAttr: "getxattr",
	opListXAttr: "listxattr", opSetXAttr: "setxattr", opRemoveXAttr: "removexattr", opStatFs: "statfs", opTmpfile: "tmpfile",
}

// measured is files with each request counted and timed. What it does not override goes to files unmeasured.
type measured struct {
	*files
	portalName string
	ops        [operations]*observe.Op
}

// measure returns f as go-fuse should see it. meter may be nil.
func measure(f *files, meter *observe.Meter) fuse.RawFileSystem {
	if meter == nil {
		return f
	}
	m := &measured{files: f, portalName: f.portal.Name()}
	for op, name := range operationNames {
		m.ops[op] = meter.Op("fuse", name)
	}
	if meter.Tracing() {
		f.spans = &sync.Map{}
	}
	return m
}

// measuredCall is a request in progress.
type measuredCall struct {
	observe.Call
	op     operation
	cancel <-chan struct{}
	node   uint64
	name   string
}

func (m *measured) start(op operation, cancel <-chan struct{}, node uint64, name string) measuredCall {
	c := measuredCall{m.ops[op].Begin(), op, cancel, node, name}
	if op == opSetLkw {
		c.Unwatch()
	}
	if c.Traced() {
		m.spans.Store(cancel, c.Span())
	}
	return c
}

// finish ends a call that moved some bytes, and returns its status.
func (m *measured) finish(c measuredCall, bytes int64, status fuse.Status) fuse.Status {
	if c.Traced() {
		m.spans.Delete(c.cancel)
	}
	r := observe.Result{Bytes: bytes, Waits: c.op == opSetLkw, Portal: m.portalName, Ino: m.ino(c.node), Name: c.name}
	if status != fuse.OK {
		r.Outcome = observe.Refused
		r.Err = syscall.Errno(status)
	}
	if status == fuse.EIO {
		r.Outcome = observe.Failed
	}
	c.End(r)
	return status
}

// The methods below implement fuse.RawFileSystem. Go evaluates calls from left to right, so start runs first.

func (m *measured) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	return m.finish(m.start(opCreate, cancel, in.NodeId, name), 0, m.files.Create(cancel, in, name, out))
}

func (m *measured) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return m.finish(m.start(opOpen, cancel, in.NodeId, ""), 0, m.files.Open(cancel, in, out))
}

func (m *measured) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	c := m.start(opRead, cancel, in.NodeId, "")
	n := 0
	result, status := m.files.Read(cancel, in, buf)
	if result != nil {
		n = result.Size()
	}
	return result, m.finish(c, int64(n), status)
}

func (m *measured) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	c := m.start(opWrite, cancel, in.NodeId, "")
	n, status := m.files.Write(cancel, in, data)
	return n, m.finish(c, int64(n), status)
}

func (m *measured) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return m.finish(m.start(opFsync, cancel, in.NodeId, ""), 0, m.files.Fsync(cancel, in))
}

func (m *measured) Release(cancel <-chan struct{}, in *fuse.ReleaseIn) {
	c := m.start(opRelease, cancel, in.NodeId, "")
	m.files.Release(cancel, in)
	m.finish(c, 0, fuse.OK)
}

func (m *measured) Lseek(cancel <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	return m.finish(m.start(opLseek, cancel, in.NodeId, ""), 0, m.files.Lseek(cancel, in, out))
}

func (m *measured) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	return m.finish(m.start(opFallocate, cancel, in.NodeId, ""), 0, m.files.Fallocate(cancel, in))
}

func (m *measured) CopyFileRange(cancel <-chan struct{}, in *fuse.CopyFileRangeIn) (uint32, fuse.Status) {
	c := m.start(opCopyFileRange, cancel, in.NodeId, "")
	result, status := m.files.CopyFileRange(cancel, in)
	return result, m.finish(c, 0, status)
}

func (m *measured) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return m.finish(m.start(opOpenDir, cancel, in.NodeId, ""), 0, m.files.OpenDir(cancel, in, out))
}

func (m *measured) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return m.finish(m.start(opFsyncDir, cancel, in.NodeId, ""), 0, m.files.FsyncDir(cancel, in))
}

func (m *measured) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return m.finish(m.start(opReadDir, cancel, in.NodeId, ""), 0, m.files.ReadDir(cancel, in, out))
}

func (m *measured) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return m.finish(m.start(opReadDirPlus, cancel, in.NodeId, ""), 0, m.files.ReadDirPlus(cancel, in, out))
}

func (m *measured) GetLk(cancel <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	return m.finish(m.start(opGetLk, cancel, in.NodeId, ""), 0, m.files.GetLk(cancel, in, out))
}

func (m *measured) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	return m.finish(m.start(opSetLk, cancel, in.NodeId, ""), 0, m.files.SetLk(cancel, in))
}

func (m *measured) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	return m.finish(m.start(opSetLkw, cancel, in.NodeId, ""), 0, m.files.SetLkw(cancel, in))
}

func (m *measured) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	return m.finish(m.start(opFlush, cancel, in.NodeId, ""), 0, m.files.Flush(cancel, in))
}

func (m *measured) Lookup(cancel <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	return m.finish(m.start(opLookup, cancel, h.NodeId, name), 0, m.files.Lookup(cancel, h, name, out))
}

func (m *measured) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	return m.finish(m.start(opGetAttr, cancel, in.NodeId, ""), 0, m.files.GetAttr(cancel, in, out))
}

func (m *measured) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	return m.finish(m.start(opSetAttr, cancel, in.NodeId, ""), 0, m.files.SetAttr(cancel, in, out))
}

func (m *measured) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	return m.finish(m.start(opMknod, cancel, in.NodeId, name), 0, m.files.Mknod(cancel, in, name, out))
}

func (m *measured) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return m.finish(m.start(opMkdir, cancel, in.NodeId, name), 0, m.files.Mkdir(cancel, in, name, out))
}

func (m *measured) Symlink(cancel <-chan struct{}, h *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	return m.finish(m.start(opSymlink, cancel, h.NodeId, name), 0, m.files.Symlink(cancel, h, target, name, out))
}

func (m *measured) Readlink(cancel <-chan struct{}, h *fuse.InHeader) ([]byte, fuse.Status) {
	c := m.start(opReadlink, cancel, h.NodeId, "")
	result, status := m.files.Readlink(cancel, h)
	return result, m.finish(c, 0, status)
}

func (m *measured) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	return m.finish(m.start(opLink, cancel, in.NodeId, name), 0, m.files.Link(cancel, in, name, out))
}

func (m *measured) Unlink(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return m.finish(m.start(opUnlink, cancel, h.NodeId, name), 0, m.files.Unlink(cancel, h, name))
}

func (m *measured) Rmdir(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return m.finish(m.start(opRmdir, cancel, h.NodeId, name), 0, m.files.Rmdir(cancel, h, name))
}

func (m *measured) Rename(cancel <-chan struct{}, in *fuse.RenameIn, old, name string) fuse.Status {
	return m.finish(m.start(opRename, cancel, in.NodeId, old), 0, m.files.Rename(cancel, in, old, name))
}

func (m *measured) Access(cancel <-chan struct{}, in *fuse.AccessIn) fuse.Status {
	return m.finish(m.start(opAccess, cancel, in.NodeId, ""), 0, m.files.Access(cancel, in))
}

func (m *measured) GetXAttr(cancel <-chan struct{}, h *fuse.InHeader, name string, dest []byte) (uint32, fuse.Status) {
	c := m.start(opGetXAttr, cancel, h.NodeId, "")
	result, status := m.files.GetXAttr(cancel, h, name, dest)
	return result, m.finish(c, 0, status)
}

func (m *measured) ListXAttr(cancel <-chan struct{}, h *fuse.InHeader, dest []byte) (uint32, fuse.Status) {
	c := m.start(opListXAttr, cancel, h.NodeId, "")
	result, status := m.files.ListXAttr(cancel, h, dest)
	return result, m.finish(c, 0, status)
}

func (m *measured) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	return m.finish(m.start(opSetXAttr, cancel, in.NodeId, ""), 0, m.files.SetXAttr(cancel, in, name, value))
}

func (m *measured) RemoveXAttr(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return m.finish(m.start(opRemoveXAttr, cancel, h.NodeId, ""), 0, m.files.RemoveXAttr(cancel, h, name))
}

func (m *measured) StatFs(cancel <-chan struct{}, h *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	return m.finish(m.start(opStatFs, cancel, h.NodeId, ""), 0, m.files.StatFs(cancel, h, out))
}

func (m *measured) Tmpfile(cancel <-chan struct{}, in *fuse.CreateIn, out *fuse.CreateOut) fuse.Status {
	return m.finish(m.start(opTmpfile, cancel, in.NodeId, ""), 0, m.files.Tmpfile(cancel, in, out))
}
