package fuse

import (
	"context"
	"math"
	"slices"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// Lookup resolves a name, and counts the kernel's reference to its node. The kernel may cache an absence only in a snapshot.
func (f *files) Lookup(cancel <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	ctx := f.begin(cancel, h.Pid)
	defer ctx.end()
	fs := f.as(ctx, h)
	for range maxRaces {
		asked := f.cache.drops.Load()
		a, err := fs.Lookup(ctx, f.ino(h.NodeId), name)
		if fabric.CodeOf(err) == fabric.NotExist && f.frozen(f.ino(h.NodeId)) {
			*out = fuse.EntryOut{} // node 0 is an absence that the kernel may cache
			out.SetEntryTimeout(frozenNameTime)
			return fuse.OK
		}
		if err == nil {
			err = f.checkUnseenOpen(ctx, fs, &a)
		}
		if err != nil {
			return f.statusIn(ctx, err, h.NodeId)
		}
		if _, again := f.retries.of(h.Pid); !again || fabric.CodeOf(f.retries.pin(ctx, fs, h.Pid, &a)) != fabric.Stale {
			f.cache.found(h.NodeId, name, a, asked, out)
			return fuse.OK
		}
	}
	return f.status(fabric.Stale)
}

// GetAttr returns attributes, which the kernel may cache for as long as they are fresh. It also answers for a removed
// directory that is still in use, and for the root of a mount whose access has ended.
func (f *files) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	f.cache.adopt(in.NodeId)
	a, err := f.as(ctx, &in.InHeader).Stat(ctx, f.ino(in.NodeId))
	if in.NodeId == fuse.FUSE_ROOT_ID && fabric.CodeOf(err) == fabric.Stale {
		f.replaceRemovedRoot()
		a, err = f.as(ctx, &in.InHeader).Stat(ctx, f.root())
	}
	ended := fabric.CodeOf(err) == fabric.Denied || fabric.CodeOf(err) == fabric.Stale && f.frozen(f.root())
	if ended && in.NodeId == fuse.FUSE_ROOT_ID {
		out.Attr = f.closedRoot()
		return fuse.OK
	}
	if fabric.CodeOf(err) == fabric.Stale {
		if last, ok := f.cache.removedAttr(in.NodeId); ok {
			out.Attr = last
			return fuse.OK
		}
	}
	if err != nil {
		return f.status(f.retries.expect(in.Pid, err))
	}
	f.exposeNextRead(in, &a)
	f.attr(&a, &out.Attr)
	out.SetTimeout(f.fresh(&a))
	return fuse.OK
}

// clock converts the kernel's time. One outside the years 1678 to 2262 is clamped, as on a local file system.
func clock(sec uint64, nsec uint32) fabric.Time {
	const limit = math.MaxInt64/1_000_000_000 - 1
	if s := int64(sec); s > limit || s < -limit {
		return fabric.Time(min(max(s, -limit), limit) * 1e9)
	}
	return fabric.Time(int64(sec)*1e9 + int64(nsec))
}

// SetAttr changes attributes as the caller. A truncation through a file that is open for writing needs no further
// permission.
func (f *files) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	var s fabric.SetAttr
	has := func(bit uint32, set fabric.SetBits) {
		if in.Valid&bit != 0 {
			s.Set |= set
		}
	}
	has(fuse.FATTR_MODE, fabric.SetMode)
	has(fuse.FATTR_UID, fabric.SetUID)
	has(fuse.FATTR_GID, fabric.SetGID)
	has(fuse.FATTR_SIZE, fabric.SetSize)
	has(fuse.FATTR_KILL_SUIDGID, fabric.SetKillPriv)
	s.Mode = uint16(in.Mode) & fabric.ModeAll
	s.UID = in.Uid
	s.GID = in.Gid
	s.Size = int64(in.Size)
	switch {
	case in.Valid&fuse.FATTR_ATIME_NOW != 0:
		s.Set |= fabric.SetAtimeNow
	case in.Valid&fuse.FATTR_ATIME != 0:
		s.Set |= fabric.SetAtime
		s.Atime = clock(in.Atime, in.Atimensec)
	}
	switch {
	case in.Valid&fuse.FATTR_MTIME_NOW != 0:
		s.Set |= fabric.SetMtimeNow
	case in.Valid&fuse.FATTR_MTIME != 0:
		s.Set |= fabric.SetMtime
		s.Mtime = clock(in.Mtime, in.Mtimensec)
	}
	if s.Set&fabric.SetSize != 0 {
		s.Set &^= fabric.SetMtimeNow // older kernels ask for it, and a change of size implies it
		defer f.cache.narrow.stopStores(in.NodeId)
	}
	who := f.cred(ctx, &in.InHeader)
	if s.Set&fabric.SetGID != 0 && f.manyGroups(&in.InHeader) && slices.Contains(f.groupsOf(in.Caller), s.GID) {
		who.Groups = append(who.Groups, s.GID)
	}
	fs := f.portal.As(who)
	h := f.handles.file(in.Fh)
	isFtruncate := in.Valid&fuse.FATTR_FH != 0 && h != nil && h.write && s.Set&fabric.SetSize != 0
	if isFtruncate && h.isFenced() {
		return f.status(fabric.Fenced)
	}
	if isFtruncate && s.Set == fabric.SetSize {
		// ftruncate is permitted by the open, whatever the mode bits are now. But it must follow the caller's closed files, so
		// the owner stands in only where that is needed.
		if a, err := fs.Stat(ctx, f.ino(in.NodeId)); err == nil && !mayWrite(ctx, fs, a.Ino) {
			who.UID, who.GID = a.UID, a.GID
			fs = f.portal.As(who)
		}
	}
	c, err := fs.SetAttr(ctx, f.ino(in.NodeId), s)
	if fabric.CodeOf(err) == fabric.NotOwner && killsPrivileges(ctx, fs, f.ino(in.NodeId), &s) {
		s.Set = s.Set&^fabric.SetMode | fabric.SetKillPriv
		c, err = fs.SetAttr(ctx, f.ino(in.NodeId), s)
	}
	if err != nil {
		return f.status(f.retries.expect(in.Pid, err))
	}
	f.attr(&c.After, &out.Attr)
	out.SetTimeout(f.fresh(&c.After))
	return fuse.OK
}

// killsPrivileges recognises the chmod by which the kernel drops setuid and setgid before a change of
// content. It comes in the name of the writer, who need not be the owner.
func killsPrivileges(ctx context.Context, fs fabric.FS, ino fabric.Ino, s *fabric.SetAttr) bool {
	a, err := fs.Stat(ctx, ino)
	dropped := a.Mode &^ s.Mode & (fabric.ModeSetuid | fabric.ModeSetgid)
	if err != nil || s.Set&fabric.SetMode == 0 || a.Type != fabric.TypeFile || dropped == 0 || s.Mode|dropped != a.Mode {
		return false
	}
	return mayWrite(ctx, fs, ino)
}

func mayWrite(ctx context.Context, fs fabric.FS, ino fabric.Ino) bool {
	may, _ := fs.Access(ctx, ino, fabric.PermWrite)
	return may != 0
}

// make creates an inode and answers as a lookup does.
func (f *files) make(cancel <-chan struct{}, h *fuse.InHeader, name string, spec fabric.NodeSpec, out *fuse.EntryOut) fuse.Status {
	ctx := f.beginChange(cancel, h.Pid)
	defer ctx.end()
	a, _, err := f.as(ctx, h).Make(ctx, f.ino(h.NodeId), name, spec)
	if err != nil {
		return f.statusIn(ctx, err, h.NodeId)
	}
	f.cache.entry(&a, out)
	return fuse.OK
}

// Mknod implements fuse.RawFileSystem.
func (f *files) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	spec := fabric.NodeSpec{Mode: uint16(in.Mode) & fabric.ModeAll}
	for t, bits := range typeBits {
		if t != 0 && in.Mode&syscall.S_IFMT == bits {
			spec.Type = fabric.Type(t)
		}
	}
	dev := uint64(in.Rdev)
	spec.Rdev = uint64(unix.Major(dev))<<32 | uint64(unix.Minor(dev))
	return f.make(cancel, &in.InHeader, name, spec, out)
}

// Mkdir implements fuse.RawFileSystem.
func (f *files) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return f.make(cancel, &in.InHeader, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: uint16(in.Mode) & fabric.ModeAll}, out)
}

// Symlink implements fuse.RawFileSystem.
func (f *files) Symlink(cancel <-chan struct{}, h *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	return f.make(cancel, h, name, fabric.NodeSpec{Type: fabric.TypeSymlink, Target: target, Mode: fabric.ModePerm}, out)
}

// Readlink implements fuse.RawFileSystem.
func (f *files) Readlink(cancel <-chan struct{}, h *fuse.InHeader) ([]byte, fuse.Status) {
	if p, _ := f.retries.of(h.Pid); p.ino == f.ino(h.NodeId) {
		return []byte(p.target), fuse.OK
	}
	ctx := f.begin(cancel, h.Pid)
	defer ctx.end()
	target, err := f.as(ctx, h).ReadLink(ctx, f.ino(h.NodeId))
	return []byte(target), f.status(f.retries.expect(h.Pid, err))
}

// Link implements fuse.RawFileSystem.
func (f *files) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	a, err := f.tmpfiles.link(ctx, f.as(ctx, &in.InHeader, f.ino(in.Oldnodeid)), in.Oldnodeid, f.ino(in.NodeId), name)
	if err != nil {
		return f.statusIn(ctx, f.retries.expect(in.Pid, err), in.NodeId)
	}
	f.cache.entry(&a, out)
	return fuse.OK
}

// Unlink implements fuse.RawFileSystem.
func (f *files) Unlink(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	ctx := f.beginChange(cancel, h.Pid)
	defer ctx.end()
	_, err := f.as(ctx, h).Remove(ctx, f.ino(h.NodeId), name, fabric.RemoveFile, fabric.Cond{})
	return f.statusIn(ctx, err, h.NodeId)
}

// Rmdir implements fuse.RawFileSystem.
func (f *files) Rmdir(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	ctx := f.beginChange(cancel, h.Pid)
	defer ctx.end()
	_, err := f.as(ctx, h).Remove(ctx, f.ino(h.NodeId), name, fabric.RemoveDir, fabric.Cond{})
	return f.statusIn(ctx, err, h.NodeId)
}

// Rename implements fuse.RawFileSystem.
func (f *files) Rename(cancel <-chan struct{}, in *fuse.RenameIn, old, name string) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	var m fabric.RenameMode
	switch in.Flags {
	case 0:
	case unix.RENAME_NOREPLACE:
		m = fabric.RenameNoReplace
	case unix.RENAME_EXCHANGE:
		m = fabric.RenameExchange
	default:
		return fuse.EINVAL
	}
	involved := []fabric.Ino{f.ino(in.Newdir)}
	if f.manyGroups(&in.InHeader) { // a directory that gets another parent must itself be writable
		fs := f.as(ctx, &in.InHeader, involved...)
		src, _ := fs.Lookup(ctx, f.ino(in.NodeId), old)
		dst, _ := fs.Lookup(ctx, f.ino(in.Newdir), name)
		involved = append(involved, slices.DeleteFunc([]fabric.Ino{src.Ino, dst.Ino}, func(i fabric.Ino) bool { return i == 0 })...)
	}
	_, _, err := f.as(ctx, &in.InHeader, involved...).Rename(ctx, f.ino(in.NodeId), old, f.ino(in.Newdir), name, m)
	return f.statusIn(ctx, err, in.NodeId, in.Newdir)
}

// Access implements fuse.RawFileSystem.
func (f *files) Access(cancel <-chan struct{}, in *fuse.AccessIn) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	want := fabric.Perm(in.Mask) & (fabric.PermRead | fabric.PermWrite | fabric.PermExec)
	got, err := f.as(ctx, &in.InHeader).Access(ctx, f.ino(in.NodeId), want)
	if err == nil && got != want {
		err = fabric.Denied
	}
	return f.status(err)
}

// system starts the names of attributes that mean something to the kernel, such as ACLs: if they were merely
// stored, they would promise what nothing enforces.
const system = "system."

// GetXAttr implements fuse.RawFileSystem.
func (f *files) GetXAttr(cancel <-chan struct{}, h *fuse.InHeader, name string, dest []byte) (uint32, fuse.Status) {
	ctx := f.begin(cancel, h.Pid)
	defer ctx.end()
	if strings.HasPrefix(name, system) {
		return 0, fuse.Status(syscall.EOPNOTSUPP)
	}
	if ino := f.ino(h.NodeId); strings.HasPrefix(name, "user.") && ino.Snapshot() != 0 && !f.frozen(ino) { // the kernel checks an old mode
		if err := requireRead(ctx, f.as(ctx, h), ino); err != nil {
			return 0, f.status(err)
		}
	}
	if len(dest) == 0 {
		dest = nil
	}
	n, err := f.as(ctx, h).Xattr(ctx, f.ino(h.NodeId), name, dest)
	if fabric.CodeOf(err) == fabric.Invalid {
		n, err = f.as(ctx, h).Xattr(ctx, f.ino(h.NodeId), name, nil)
		if err == nil {
			return uint32(n), fuse.Status(syscall.ERANGE)
		}
	}
	return uint32(n), f.status(f.retries.expect(h.Pid, err))
}

// ListXAttr implements fuse.RawFileSystem.
func (f *files) ListXAttr(cancel <-chan struct{}, h *fuse.InHeader, dest []byte) (uint32, fuse.Status) {
	ctx := f.begin(cancel, h.Pid)
	defer ctx.end()
	names, err := f.as(ctx, h).ListXattr(ctx, f.ino(h.NodeId))
	if err != nil {
		return 0, f.status(f.retries.expect(h.Pid, err))
	}
	var all []byte
	for _, n := range names {
		// Programs copy what is listed, and the description of this file's content would be wrong for another's.
		if n == fabric.ContentXattr || h.Uid != 0 && strings.HasPrefix(n, "trusted.") {
			continue
		}
		all = append(append(all, n...), 0)
	}
	if len(dest) < len(all) {
		return uint32(len(all)), fuse.Status(syscall.ERANGE)
	}
	return uint32(copy(dest, all)), fuse.OK
}

// SetXAttr implements fuse.RawFileSystem.
func (f *files) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	if strings.HasPrefix(name, system) {
		return fuse.Status(syscall.EOPNOTSUPP)
	}
	m := fabric.XattrAny
	switch in.Flags {
	case unix.XATTR_CREATE:
		m = fabric.XattrCreate
	case unix.XATTR_REPLACE:
		m = fabric.XattrReplace
	}
	err := f.as(ctx, &in.InHeader).SetXattr(ctx, f.ino(in.NodeId), name, append([]byte(nil), value...), m)
	if fabric.CodeOf(err) == fabric.TooBig {
		return fuse.Status(syscall.ENOSPC)
	}
	return f.status(f.retries.expect(in.Pid, err))
}

// RemoveXAttr implements fuse.RawFileSystem.
func (f *files) RemoveXAttr(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	ctx := f.beginChange(cancel, h.Pid)
	defer ctx.end()
	if strings.HasPrefix(name, system) {
		return fuse.Status(syscall.EOPNOTSUPP)
	}
	err := f.as(ctx, h).RemoveXattr(ctx, f.ino(h.NodeId), name)
	// The kernel removes a file's capabilities before a write, in the writer's name. From others it demands CAP_SETFCAP.
	if name == "security.capability" && fabric.CodeOf(err) == fabric.NotOwner {
		err = f.asRootFor(h.Uid).RemoveXattr(ctx, f.ino(h.NodeId), name)
	}
	return f.status(f.retries.expect(h.Pid, err))
}

// StatFs implements fuse.RawFileSystem.
func (f *files) StatFs(cancel <-chan struct{}, h *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	ctx := f.begin(cancel, h.Pid)
	defer ctx.end()
	u, err := fabric.StatFSAt(ctx, f.as(ctx, h), f.ino(h.NodeId))
	if err != nil {
		return f.status(err)
	}
	const block = 4096
	out.Bsize = block
	out.Frsize = block
	out.NameLen = fabric.MaxName
	out.Blocks, out.Bfree = uint64(u.Bytes)/block, uint64(u.FreeBytes)/block
	out.Bavail = out.Bfree
	out.Files, out.Ffree = uint64(u.Inodes), uint64(u.FreeInodes)
	return fuse.OK
}
