package sftp

import (
	"fmt"
	"io"
	"iter"
	"os"
	"time"

	"github.com/pkg/sftp"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

var (
	_ sftp.OpenFileWriter       = (*session)(nil)
	_ sftp.PosixRenameFileCmder = (*session)(nil)
	_ sftp.StatVFSFileCmder     = (*session)(nil)
	_ sftp.LstatFileLister      = (*session)(nil)
	_ sftp.ReadlinkFileLister   = (*session)(nil)
)

// file is an open file.
type file struct {
	*userfs.File
	conn  *conns.Conn
	flags sftp.FileOpenFlags
	// failed is the error of a write. Later ones fail too, since they would leave a gap that a resumed upload keeps.
	failed error
	cut    bool // the client has gone
}

// ReadAt implements io.ReaderAt.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	defer f.conn.Hold()()
	n, err := f.File.ReadAt(p, off)
	return n, status(err)
}

// WriteAt implements io.WriterAt.
func (f *file) WriteAt(p []byte, off int64) (n int, _ error) {
	defer f.conn.Hold()()
	switch {
	case f.failed != nil:
	case f.flags.Append:
		n, f.failed = f.Append(p)
	default:
		n, f.failed = f.File.WriteAt(p, off)
	}
	return n, status(f.failed)
}

// TransferError implements sftp.TransferError.
func (f *file) TransferError(error) { f.cut = true }

// Close returns once what was written is durable.
func (f *file) Close() error {
	defer f.conn.Hold()()
	if f.cut {
		return f.Abandon()
	}
	if err := f.File.Close(); err != nil {
		return status(err)
	}
	return status(f.failed)
}

// Fileread implements sftp.FileReader.
func (s *session) Fileread(r *sftp.Request) (io.ReaderAt, error) { return s.OpenFile(r) }

// Filewrite implements sftp.FileWriter.
func (s *session) Filewrite(r *sftp.Request) (io.WriterAt, error) { return s.OpenFile(r) }

// OpenFile implements sftp.OpenFileWriter.
func (s *session) OpenFile(r *sftp.Request) (sftp.WriterAtReaderAt, error) {
	if err := s.checkRoom(); err != nil {
		return nil, err
	}
	flags := r.Pflags()
	flags.Write = flags.Write || flags.Append
	f, err := s.fs.Open(s.ctx, r.Filepath, osFlags(flags), s.newMode(userfs.FileMode))
	if err != nil {
		return nil, status(err)
	}
	s.opened = &file{File: f, conn: s.conn, flags: flags}
	return s.opened, nil
}

func osFlags(f sftp.FileOpenFlags) (flag int) {
	for bit, set := range map[int]bool{
		os.O_RDWR: f.Read && f.Write, os.O_WRONLY: !f.Read && f.Write, os.O_CREATE: f.Creat, os.O_TRUNC: f.Trunc, os.O_EXCL: f.Excl,
	} {
		if set {
			flag |= bit
		}
	}
	return flag
}

// Filecmd implements sftp.FileCmder.
func (s *session) Filecmd(r *sftp.Request) (err error) {
	defer s.conn.Hold()()
	switch r.Method {
	case "Setstat":
		err = s.setAttr(r)
	case "Rename":
		_, err = s.fs.Rename(s.ctx, r.Filepath, r.Target, userfs.Nothing)
	case "Remove":
		err = s.fs.Remove(s.ctx, r.Filepath, fabric.RemoveFile, fabric.Cond{})
	case "Rmdir":
		err = s.fs.Remove(s.ctx, r.Filepath, fabric.RemoveDir, fabric.Cond{})
	case "Mkdir":
		_, err = s.fs.Make(s.ctx, r.Filepath, fabric.NodeSpec{Type: fabric.TypeDir, Mode: s.newMode(userfs.DirMode)})
	case "Symlink": // Filepath is the link's text, and Target its name
		_, err = s.fs.Make(s.ctx, r.Target, fabric.NodeSpec{Type: fabric.TypeSymlink, Mode: fabric.ModePerm, Target: r.Filepath})
	case "Link":
		err = s.fs.Link(s.ctx, r.Filepath, r.Target)
	default:
		err = fabric.Unsupported
	}
	return status(err)
}

func (s *session) setAttr(r *sftp.Request) error {
	a, has := r.Attributes(), r.AttrFlags()
	if a == nil || a.Size > uint64(fabric.MaxFileSize) {
		return fabric.Invalid
	}
	set := fabric.SetAttr{
		Mode: uint16(a.Mode) & fabric.ModeAll, UID: a.UID, GID: a.GID, Size: int64(a.Size),
		Atime: fabric.Time(a.Atime) * fabric.Time(time.Second), Mtime: fabric.Time(a.Mtime) * fabric.Time(time.Second),
	}
	const unchanged = 1<<32 - 1 // as in chown(2)
	for bits, given := range map[fabric.SetBits]bool{
		fabric.SetMode: has.Permissions, fabric.SetSize: has.Size, fabric.SetAtime | fabric.SetMtime: has.Acmodtime,
		fabric.SetUID: has.UidGid && a.UID != unchanged, fabric.SetGID: has.UidGid && a.GID != unchanged,
	} {
		if given {
			set.Set |= bits
		}
	}
	if s.file != nil {
		return s.file.SetAttr(set)
	}
	return s.fs.SetAttr(s.ctx, r.Filepath, set)
}

// PosixRename implements sftp.PosixRenameFileCmder.
func (s *session) PosixRename(r *sftp.Request) error {
	defer s.conn.Hold()()
	_, err := s.fs.Rename(s.ctx, r.Filepath, r.Target, userfs.Same)
	return status(err)
}

// StatVFS implements sftp.StatVFSFileCmder.
func (s *session) StatVFS(r *sftp.Request) (*sftp.StatVFS, error) {
	const block = 4096
	u, err := s.fs.Usage(s.ctx, r.Filepath)
	free, freeInodes := uint64(u.FreeBytes/block), uint64(u.FreeInodes)
	return &sftp.StatVFS{
		Bsize: block, Frsize: block, Blocks: uint64(u.Bytes / block), Bfree: free, Bavail: free,
		Files: uint64(u.Inodes), Ffree: freeInodes, Favail: freeInodes, Namemax: fabric.MaxName,
	}, status(err)
}

// Filelist implements sftp.FileLister.
func (s *session) Filelist(r *sftp.Request) (sftp.ListerAt, error) {
	switch {
	case r.Method == "Stat" && s.file != nil:
		return s.described(s.file.Stat())
	case r.Method == "Stat":
		return s.described(s.fs.Stat(s.ctx, r.Filepath))
	}
	if err := s.checkRoom(); err != nil {
		return nil, err
	}
	entries, err := s.fs.List(s.ctx, r.Filepath, "")
	if err != nil {
		return nil, status(err)
	}
	l := &listing{}
	l.next, l.stop = iter.Pull2(entries)
	return l, nil
}

// Lstat implements sftp.LstatFileLister.
func (s *session) Lstat(r *sftp.Request) (sftp.ListerAt, error) {
	return s.described(s.fs.Lstat(s.ctx, r.Filepath))
}

// Readlink implements sftp.ReadlinkFileLister.
func (s *session) Readlink(path string) (string, error) {
	target, err := s.fs.ReadLink(s.ctx, path)
	return target, status(err)
}

// info adds the owner to a description, and is also the listing of itself that package sftp wants for a Stat.
type info struct{ userfs.Info }

// described answers a stat. OpenSSH reports any failure of one as "not found", so an outage is also explained on stderr.
func (s *session) described(i userfs.Info, err error) (sftp.ListerAt, error) {
	if code := fabric.CodeOf(err); code == fabric.Unavailable || code == fabric.Held {
		s.explained.Do(func() { fmt.Fprintf(s.stderr, "spokefs: %s\n", userfs.Message(err)) })
	}
	return info{i}, status(err)
}

// Uid implements sftp.FileInfoUidGid.
func (i info) Uid() uint32 { return i.Attr.UID }

// Gid implements sftp.FileInfoUidGid.
func (i info) Gid() uint32 { return i.Attr.GID }

// ListAt implements sftp.ListerAt.
func (i info) ListAt(all []os.FileInfo, _ int64) (int, error) {
	all[0] = i
	return 1, io.EOF
}

// listing is an open directory. SFTP reads it only from start to end.
type listing struct {
	next   func() (userfs.Info, error, bool)
	stop   func()
	failed error // repeated, so that a client cannot take the listing for complete
}

// ListAt implements sftp.ListerAt.
func (l *listing) ListAt(all []os.FileInfo, _ int64) (n int, _ error) {
	for ; n < len(all) && l.failed == nil; n++ {
		e, err, ok := l.next()
		if !ok {
			return n, io.EOF
		}
		all[n], l.failed = info{e}, err
	}
	return n, status(l.failed)
}

// Close implements io.Closer.
func (l *listing) Close() error {
	l.stop()
	return nil
}
