package crashfs

import (
	"context"
	"maps"
	"slices"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// node shows an inode to go-fuse, whose Node… interfaces its methods implement. The kernel has looked up the
// names that they are given.
type node struct {
	fs.Inode
	disk *Disk
	*inode
}

func (n *node) lock() (unlock func()) {
	n.disk.mu.Lock()
	return n.disk.mu.Unlock
}

func (n *inode) attr() fuse.Attr {
	return fuse.Attr{Ino: n.number, Mode: n.mode, Size: uint64(n.size), Nlink: 1 + n.linked}
}

func (n *node) show(ctx context.Context, child *inode, out *fuse.EntryOut) *fs.Inode {
	out.Attr = child.attr()
	return n.NewInode(ctx, &node{disk: n.disk, inode: child}, fs.StableAttr{Mode: child.mode & syscall.S_IFMT, Ino: child.number})
}

func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	if child := n.entries()[name]; child != nil {
		return n.show(ctx, child, out), 0
	}
	return nil, syscall.ENOENT
}

func (n *node) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	defer n.lock()()
	var list []fuse.DirEntry
	for _, name := range slices.Sorted(maps.Keys(n.entries())) {
		child := n.entries()[name]
		list = append(list, fuse.DirEntry{Name: name, Mode: child.mode, Ino: child.number})
	}
	return fs.NewListDirStream(list), 0
}

func (n *node) Mknod(ctx context.Context, name string, mode, _ uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	child := n.disk.newInode(mode)
	n.change()[name] = child
	return n.show(ctx, child, out), 0
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.Mknod(ctx, name, mode|syscall.S_IFDIR, 0, out)
}

func (n *node) Create(
	ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	child, errno := n.Mknod(ctx, name, mode|syscall.S_IFREG, 0, out)
	return child, nil, fuse.FOPEN_KEEP_CACHE, errno
}

func (n *node) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	n.change()[name] = target.(*node).inode
	target.(*node).linked++
	return n.show(ctx, target.(*node).inode, out), 0
}

func (n *node) Unlink(_ context.Context, name string) syscall.Errno {
	defer n.lock()()
	if len(n.entries()[name].entries()) > 0 {
		return syscall.ENOTEMPTY
	}
	delete(n.change(), name)
	return 0
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno { return n.Unlink(ctx, name) }

func (n *node) Rename(_ context.Context, old string, dir fs.InodeEmbedder, name string, flags uint32) syscall.Errno {
	defer n.lock()()
	to, child := dir.(*node).inode, n.entries()[old]
	if flags&fs.RENAME_EXCHANGE != 0 {
		return syscall.EINVAL
	}
	if there := to.entries()[name]; there != nil && len(there.entries()) > 0 {
		return syscall.ENOTEMPTY
	}
	delete(n.change(), old)
	if to != n.inode {
		to.change()
	}
	to.entries()[name] = child
	return 0
}

func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	defer n.lock()()
	out.Attr = n.attr()
	return 0
}

func (n *node) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	defer n.lock()()
	if size, ok := in.GetSize(); ok {
		n.truncate(int64(size))
	}
	if mode, ok := in.GetMode(); ok {
		n.mode = n.mode&syscall.S_IFMT | mode
	}
	out.Attr = n.attr()
	return 0
}

func (n *node) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_KEEP_CACHE, 0
}

func (n *node) Read(_ context.Context, _ fs.FileHandle, p []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	defer n.lock()()
	p = p[:max(0, min(int64(len(p)), n.size-off))]
	clear(p)
	for at := off; at < off+int64(len(p)); at += block - at%block {
		if b := n.blocks[at/block]; b != nil {
			copy(p[at-off:], b[at%block:])
		}
	}
	return fuse.ReadResultData(p), 0
}

func (n *node) Write(_ context.Context, _ fs.FileHandle, p []byte, off int64) (uint32, syscall.Errno) {
	if errno := n.disk.hinder(false); errno != 0 {
		return 0, errno
	}
	defer n.lock()()
	at := off
	for at < off+int64(len(p)) && (n.blocks[at/block] != nil || !n.disk.Full.Load()) {
		at += int64(copy(n.replace(at / block)[at%block:], p[at-off:]))
		n.size = max(n.size, at)
	}
	if at == off {
		return 0, syscall.ENOSPC
	}
	return uint32(at - off), 0
}

func (n *node) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	if errno := n.disk.hinder(true); errno != 0 {
		return errno
	}
	defer n.lock()()
	n.sync()
	return 0
}

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	*out = fuse.StatfsOut{Bsize: block, Frsize: block, NameLen: 255, Blocks: 1 << 24}
	if !n.disk.Full.Load() {
		out.Bfree, out.Bavail = out.Blocks, out.Blocks
	}
	return 0
}
