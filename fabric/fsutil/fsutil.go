// Package fsutil provides operations on paths and snapshots for any fabric.FS. Paths start at the file system's
// root, and symbolic links are not followed.
package fsutil

import (
	"bufio"
	"context"
	"io"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// Split returns the names in a path.
func Split(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// Lookup returns the attributes of a path.
func Lookup(ctx context.Context, fs fabric.FS, path string) (fabric.Attr, error) {
	names := Split(path)
	if len(names) == 0 {
		return fs.Stat(ctx, fs.Root())
	}
	attrs, err := fs.Walk(ctx, fs.Root(), names)
	if err != nil {
		return fabric.Attr{}, withOp(path, err)
	}
	return attrs[len(attrs)-1], nil
}

// lookupParent returns the directory and the last name of a path. The root has neither.
func lookupParent(ctx context.Context, fs fabric.FS, path string) (dir fabric.Attr, name string, err error) {
	names := Split(path)
	if len(names) == 0 {
		return dir, "", fabric.IsDir
	}
	dir, err = Lookup(ctx, fs, "/"+strings.Join(names[:len(names)-1], "/"))
	return dir, names[len(names)-1], err
}

func withOp(op string, err error) error {
	if err == nil {
		return nil
	}
	return &fabric.Error{Op: op, Code: fabric.CodeOf(err), Err: err}
}

// openFixed opens one version of a file. If the file is replaced between the lookup and the open, it takes the new one.
func openFixed(ctx context.Context, fs fabric.FS, path string) (f fabric.File, a fabric.Attr, err error) {
	replaced := func(err error) bool { return fabric.CodeOf(err) == fabric.Stale }
	f, err = retry.Race(replaced, func() (_ fabric.File, err error) {
		if a, err = Lookup(ctx, fs, path); err != nil {
			return nil, err
		}
		return fs.Open(ctx, a.Ino, fabric.OpenRead|fabric.OpenFixed)
	})
	return f, a, err
}

// ReadFile copies one version of a file to w.
func ReadFile(ctx context.Context, fs fabric.FS, path string, w io.Writer) error {
	f, a, err := openFixed(ctx, fs, path)
	if err != nil {
		return err
	}
	defer f.Close(ctx)
	buf := make([]byte, min(max(a.Size, 4<<10), 1<<20))
	for off := int64(0); ; {
		n, err := f.ReadAt(ctx, buf, off)
		if err != nil || n == 0 {
			return err
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
		off += int64(n)
	}
}

// ReplaceFile creates or replaces a file with the content of r. The file appears whole or not at all, and keeps the
// owner and permissions of the one that it replaces.
func ReplaceFile(ctx context.Context, fs fabric.FS, path string, r io.Reader) error {
	return ReplaceWithCopy(ctx, fs, path, r, nil)
}

// ReplaceWithCopy is ReplaceFile for a copy of a file with the permissions source, which may be nil.
func ReplaceWithCopy(ctx context.Context, fs fabric.FS, path string, r io.Reader, source *fabric.Permissions) error {
	dir, name, err := lookupParent(ctx, fs, path)
	if err != nil {
		return err
	}
	spec := fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}
	if source != nil {
		spec.Mode = source.Mode
	}
	a, _, err := fs.Make(ctx, dir.Ino, "", spec)
	if err != nil {
		return err
	}
	defer fs.Discard(context.WithoutCancel(ctx), a.Ino) // no effect once it has a name
	f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite|fabric.OpenOwner)
	if err != nil {
		return err
	}
	defer f.Close(ctx)
	// Not io.ReadFull: it reports a short last block with the same error as an interrupted upload.
	w := bufio.NewWriterSize(io.NewOffsetWriter(fileWriter{ctx, f}, 0), 256<<10)
	if _, err := w.ReadFrom(r); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := f.Sync(ctx); err != nil {
		return err
	}
	old, err := fs.Lookup(ctx, dir.Ino, name)
	switch replaces := err == nil && old.Type == fabric.TypeFile; {
	case replaces && source != nil:
		err = setPermissions(ctx, fs, &a, old.Permissions().Overwritten(*source))
	case replaces:
		old.Mode &= fabric.ModePerm
		err = setPermissions(ctx, fs, &a, old.Permissions())
	case source != nil:
		err = setPermissionsOfCopy(ctx, fs, &a, *source)
	default:
		err = nil
	}
	if err != nil {
		return err
	}
	_, _, err = fs.Replace(ctx, a.Ino, dir.Ino, name, fabric.Cond{})
	return err
}

func setPermissions(ctx context.Context, fs fabric.FS, a *fabric.Attr, p fabric.Permissions) error {
	if a.Permissions() == p {
		return nil
	}
	set := fabric.SetAttr{Set: fabric.SetMode, Mode: p.Mode, UID: p.UID, GID: p.GID}
	if p.UID != a.UID || p.GID != a.GID {
		set.Set |= fabric.SetUID | fabric.SetGID
	}
	_, err := fs.SetAttr(ctx, a.Ino, set)
	return err
}

// setPermissionsOfCopy follows the creation of an inode with its source's mode. If everybody can read the source, the portal's
// umask has decided. Otherwise the inode gets the source's mode, owner and group, so that the same users can read it.
// A directory keeps the setgid bit that it has inherited, unless it gets another group.
func setPermissionsOfCopy(ctx context.Context, fs fabric.FS, a *fabric.Attr, source fabric.Permissions) error {
	if source.Reading(a.Type).SameForAll() {
		return nil
	}
	own := fabric.Permissions{UID: a.UID, GID: a.GID, Mode: source.Mode | a.Mode&fabric.ModeSetgid}
	if source.GID == a.GID {
		source.Mode = own.Mode
	}
	err := setPermissions(ctx, fs, a, source)
	if fabric.CodeOf(err) == fabric.Denied { // the spoke's grant lacks those IDs
		return setPermissions(ctx, fs, a, own.NarrowedTo(a.Type, source))
	}
	return err
}

// MkdirAsCopy is MkdirAll for a copy of a directory with the permissions source. One that exists keeps its own.
func MkdirAsCopy(ctx context.Context, fs fabric.FS, name string, source fabric.Permissions) error {
	names := Split(name)
	if len(names) == 0 {
		return nil
	}
	dir, err := mkdirAll(ctx, fs, names[:len(names)-1])
	if err != nil {
		return err
	}
	a, _, err := fs.Make(ctx, dir, names[len(names)-1], fabric.NodeSpec{Type: fabric.TypeDir, Mode: source.Mode})
	if fabric.CodeOf(err) == fabric.Exist {
		_, err = mkdirAll(ctx, fs, names)
	} else if err == nil {
		err = setPermissionsOfCopy(ctx, fs, &a, source)
	}
	return err
}

// fileWriter is an open file as an io.WriterAt.
type fileWriter struct {
	ctx  context.Context
	file fabric.File
}

// WriteAt implements io.WriterAt.
func (w fileWriter) WriteAt(p []byte, off int64) (int, error) {
	n, _, err := w.file.WriteAt(w.ctx, p, off)
	return n, err
}

// MkdirAll creates a directory and its missing parents.
func MkdirAll(ctx context.Context, fs fabric.FS, path string) error {
	_, err := mkdirAll(ctx, fs, Split(path))
	return err
}

func mkdirAll(ctx context.Context, fs fabric.FS, names []string) (fabric.Ino, error) {
	dir := fs.Root()
	for _, name := range names {
		a, _, err := fs.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		if fabric.CodeOf(err) == fabric.Exist {
			a, err = fs.Lookup(ctx, dir, name)
		}
		if err != nil {
			return 0, err
		}
		if a.Type != fabric.TypeDir {
			return 0, withOp(name, fabric.NotDir)
		}
		dir = a.Ino
	}
	return dir, nil
}
