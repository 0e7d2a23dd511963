package fsutil

import (
	"cmp"
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// removeBatch is how many entries of a directory are held in memory, and removeWorkers how many are removed at once.
	removeBatch, removeWorkers = 1024, 16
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

// ignoreMissing drops the errors that mean that somebody else has removed the file.
func ignoreMissing(err error) error {
	if code := fabric.CodeOf(err); code == fabric.NotExist || code == fabric.Stale {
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

// emptyDir lists a directory once, so that it ends even if somebody keeps adding files.
func emptyDir(ctx context.Context, fs fabric.FS, dir fabric.Ino) error {
	var batch []fabric.Entry
	for e, err := range fs.ReadDir(ctx, dir, fabric.Pos{}) {
		if err != nil {
			return err
		}
		if e.Attr.Type == fabric.TypeNone { // the listing came without attributes
			a, err := fs.Stat(ctx, e.Attr.Ino)
			if ignoreMissing(err) != nil {
				return err
			}
			e.Attr.Type = a.Type
		}
		if batch = append(batch, e); len(batch) == removeBatch {
			if err := removeEntries(ctx, fs, dir, batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	return removeEntries(ctx, fs, dir, batch)
}

// removeEntries removes files in parallel, so that they share the hub's commits, and directories one after another.
func removeEntries(ctx context.Context, fs fabric.FS, dir fabric.Ino, entries []fabric.Entry) error {
	var workers sync.WaitGroup
	var errs [removeWorkers]error
	for w := range min(removeWorkers, len(entries)) {
		workers.Go(func() {
			for i := w; i < len(entries) && errs[w] == nil; i += removeWorkers {
				if entries[i].Attr.Type != fabric.TypeDir {
					errs[w] = removeEntry(ctx, fs, dir, entries[i])
				}
			}
		})
	}
	workers.Wait()
	if err := cmp.Or(errs[:]...); err != nil {
		return err
	}
	for _, e := range entries {
		if e.Attr.Type == fabric.TypeDir {
			if err := removeEntry(ctx, fs, dir, e); err != nil {
				return err
			}
		}
	}
	return nil
}
