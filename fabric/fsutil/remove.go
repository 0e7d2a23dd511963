package fsutil

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// RemoveAll removes a path and everything below it. A symbolic link is removed itself, and a missing path is no error.
// It refuses the root, and paths with "." or "..".
func RemoveAll(ctx context.Context, fs fabric.FS, path string) error {
	dir, e, err := findForRemoval(ctx, fs, path)
	if err == nil {
		err = removeEntry(ctx, fs, dir, e)
	}
	return withOp("remove "+path, ignoreMissing(err))
}

// RemoveContents is RemoveAll, but keeps the directory itself.
func RemoveContents(ctx context.Context, fs fabric.FS, path string) error {
	_, e, err := findForRemoval(ctx, fs, path)
	if err == nil && e.Attr.Type != fabric.TypeDir {
		err = fabric.NotDir
	} else if err == nil {
		err = emptyDir(ctx, fs, e.Attr.Ino)
	}
	return withOp("empty "+path, ignoreMissing(err))
}

func findForRemoval(ctx context.Context, fs fabric.FS, path string) (dir fabric.Ino, e fabric.Entry, err error) {
	names := Split(path)
	if len(names) == 0 {
		return 0, e, &fabric.Error{Op: "the root directory", Code: fabric.Invalid}
	}
	for _, name := range names {
		if name == "." || name == ".." || name == fabric.SnapshotDir {
			return 0, e, &fabric.Error{Op: "the name " + name, Code: fabric.Invalid}
		}
	}
	parent, name, err := lookupParent(ctx, fs, path)
	if err != nil {
		return 0, e, err
	}
	a, err := fs.Lookup(ctx, parent.Ino, name)
	return parent.Ino, fabric.Entry{Name: name, Attr: a}, err
}

func ignoreMissing(err error) error {
	if isMissing(err) {
		return nil
	}
	return err
}

func removeEntry(ctx context.Context, fs fabric.FS, dir fabric.Ino, e fabric.Entry) error {
	if e.Attr.Type == fabric.TypeDir {
		if err := ignoreMissing(emptyDir(ctx, fs, e.Attr.Ino)); err != nil {
			return err
		}
	}
	_, err := fs.Remove(ctx, dir, e.Name, fabric.RemoveAny, fabric.Cond{})
	return ignoreMissing(err)
}

// emptyDir lists a directory once. It removes files in parallel, so that they share the hub's commits.
func emptyDir(ctx context.Context, fs fabric.FS, dir fabric.Ino) error {
	return forEachEntry(ctx, fs, dir, func(a fabric.Attr) bool { return a.Type != fabric.TypeDir },
		func(e fabric.Entry) error { return removeEntry(ctx, fs, dir, e) })
}
