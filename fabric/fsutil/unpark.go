package fsutil

import (
	"context"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
)

// CheckUnpark returns Exist if Unpark would have to replace anything but an empty file.
func CheckUnpark(ctx context.Context, fs fabric.FS, from, to string) error {
	there, err := Lookup(ctx, fs, to)
	if err != nil {
		return ignoreMissing(err)
	}
	parked, err := Lookup(ctx, fs, from)
	if err != nil {
		return err
	}
	if fills(&parked, &there) {
		return nil
	}
	if parked.Type != fabric.TypeDir || there.Type != fabric.TypeDir {
		return withOp(to, fabric.Exist)
	}
	return forEachEntry(ctx, fs, parked.Ino, inTurn, func(e fabric.Entry) error {
		return CheckUnpark(ctx, fs, path.Join(from, e.Name), path.Join(to, e.Name))
	})
}

// fills reports whether a parked file may replace another, because that one is empty. A new file whose writes were parked leaves an
// empty one behind.
func fills(parked, there *fabric.Attr) bool {
	return parked.Type == fabric.TypeFile && parked.Size > 0 && there.Type == fabric.TypeFile && there.Size == 0
}

func inTurn(fabric.Attr) bool { return false }

// Unpark moves a parked file or tree to a path, and replaces nothing but an empty file. It makes missing parents, and merges directories.
func Unpark(ctx context.Context, fs fabric.FS, from, to string) error {
	dir, e, err := findForRemoval(ctx, fs, from)
	if err != nil {
		return err
	}
	if err := MkdirAll(ctx, fs, path.Dir(to)); err != nil {
		return err
	}
	parent, name, err := lookupParent(ctx, fs, to)
	if err != nil {
		return err
	}
	moved, err := move(ctx, fs, dir, e, parent.Ino, name)
	if err != nil {
		return withOp(to, err)
	}
	fs.RemoveXattr(ctx, moved, parkname.PathXattr) // a directory that was there already has none
	return nil
}

// move returns the inode that has the name afterwards. It moves a directory entry by entry, which also works between quotas.
func move(ctx context.Context, fs fabric.FS, from fabric.Ino, e fabric.Entry, to fabric.Ino, name string) (fabric.Ino, error) {
	if e.Attr.Type != fabric.TypeDir {
		if err := removeIfEmpty(ctx, fs, &e.Attr, to, name); err != nil {
			return 0, err
		}
		_, _, err := fs.Rename(ctx, from, e.Name, to, name, fabric.RenameNoReplace)
		return e.Attr.Ino, err
	}
	dir, _, err := fs.Make(ctx, to, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: e.Attr.Mode})
	if err == nil {
		err = copyAttrs(ctx, fs, e.Attr, dir.Ino)
	} else if fabric.CodeOf(err) == fabric.Exist {
		dir, err = fs.Lookup(ctx, to, name)
	}
	if err != nil {
		return 0, err
	}
	err = forEachEntry(ctx, fs, e.Attr.Ino, inTurn, func(child fabric.Entry) error {
		_, err := move(ctx, fs, e.Attr.Ino, child, dir.Ino, child.Name)
		return err
	})
	if err == nil {
		_, err = fs.Remove(ctx, from, e.Name, fabric.RemoveDir, fabric.Cond{})
	}
	return dir.Ino, err
}

// removeIfEmpty removes the file that a parked one fills, unless somebody writes to it first.
func removeIfEmpty(ctx context.Context, fs fabric.FS, parked *fabric.Attr, dir fabric.Ino, name string) error {
	there, err := fs.Lookup(ctx, dir, name)
	if err != nil || !fills(parked, &there) {
		return ignoreMissing(err)
	}
	_, err = fs.Remove(ctx, dir, name, fabric.RemoveFile, fabric.Cond{Ino: there.Ino, Iver: there.Iver})
	return err
}
