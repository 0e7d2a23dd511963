package s3

import (
	"context"
	"errors"

	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// In S3 a prefix exists as long as a key has it, whereas a directory stays until it is removed. An extended
// attribute records what S3 has done to a directory, which decides what happens when its last object is deleted.
const (
	dirXattr     = "user.spokefs.s3.dir"
	markImplicit = "implicit" // made for a key below it, and removed with the last one
	markKey      = "key"      // put as "d/", and kept until that key is deleted
	// markEmptied: it lost its last object to S3 but has to stay, because it or a directory in it was made through
	// a mount, where a program may still use it. Listings leave it out until it has a key again.
	markEmptied = "emptied"
)

// deepestDir returns the last directory on a path that exists, and the names that are missing below it.
func (v *view) deepestDir(ctx context.Context, names []string) (dir fabric.Ino, missing []string, err error) {
	dir = v.Root()
	if len(names) == 0 {
		return dir, nil, nil
	}
	attrs, err := v.Walk(ctx, dir, names)
	for _, a := range attrs {
		if a.Type != fabric.TypeDir {
			return 0, nil, s3err.GetAPIError(s3err.ErrObjectParentIsFile)
		}
		dir = a.Ino
	}
	if err != nil && !errors.Is(err, fabric.NotExist) {
		return 0, nil, failed(ctx, err)
	}
	return dir, names[len(attrs):], nil
}

// makeDirs creates the directories on a path that are missing, and returns the last one.
func (v *view) makeDirs(ctx context.Context, names []string) (fabric.Ino, error) {
	dir, missing, err := v.deepestDir(ctx, names)
	for ; err == nil && len(missing) > 0; missing = missing[1:] {
		dir, err = v.mkdir(ctx, dir, missing[0])
	}
	return dir, err
}

// mkdir creates a directory for a key below it, or returns the one that another client has just created.
func (v *view) mkdir(ctx context.Context, dir fabric.Ino, name string) (fabric.Ino, error) {
	a, _, err := v.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
	if errors.Is(err, fabric.Exist) {
		if a, err = v.Lookup(ctx, dir, name); err == nil && a.Type != fabric.TypeDir {
			return 0, s3err.GetAPIError(s3err.ErrObjectParentIsFile)
		}
		return a.Ino, overtakenIf(ctx, err, fabric.NotExist)
	}
	if err != nil {
		return 0, failed(ctx, err)
	}
	if err := v.SetXattr(ctx, a.Ino, dirXattr, []byte(markImplicit), fabric.XattrCreate); err != nil && !errors.Is(err, fabric.Exist) {
		return 0, failed(ctx, err)
	}
	return a.Ino, nil
}

// mark returns the mark of a directory, or "" if it has none.
func (v *view) mark(ctx context.Context, dir fabric.Ino) (string, error) {
	var p [16]byte
	n, err := v.Xattr(ctx, dir, dirXattr, p[:])
	switch fabric.CodeOf(err) {
	case fabric.NoXattr, fabric.Unsupported, fabric.Invalid:
		return "", nil
	}
	return string(p[:n]), err
}

// hasKeys reports whether a listing has anything below a directory.
func (v *view) hasKeys(ctx context.Context, dir fabric.Ino) (bool, error) {
	for e, err := range v.ReadDir(ctx, dir, fabric.Pos{}) {
		if err != nil || e.Attr.Type != fabric.TypeDir {
			return true, err
		}
		if gone, err := v.emptied(ctx, e.Attr.Ino); err != nil || !gone {
			return true, err
		}
	}
	return false, nil
}

// emptied reports whether S3 has deleted all that was in a directory, and nothing has been added since.
func (v *view) emptied(ctx context.Context, dir fabric.Ino) (bool, error) {
	if mark, err := v.mark(ctx, dir); err != nil || mark != markEmptied {
		return false, err
	}
	has, err := v.hasKeys(ctx, dir)
	return !has, err
}

// pruneImplicit removes the directories that were created for a key which then could not be written.
func (v *view) pruneImplicit(ctx context.Context, names []string) {
	for len(names) > 0 && v.pruneLast(ctx, names, false) {
		names = names[:len(names)-1]
	}
}

// pruneLast calls pruneDir for the end of a path. The request's outcome is settled, so an error only keeps the directory.
func (v *view) pruneLast(ctx context.Context, names []string, hide bool) bool {
	ctx = caller.WithWaiting(ctx, nil) // otherwise a client that has gone would leave empty directories in listings
	attrs, err := v.Walk(ctx, v.Root(), names)
	if err != nil {
		return false
	}
	n, parent := len(names), v.Root()
	if n > 1 {
		parent = attrs[n-2].Ino
	}
	return v.pruneDir(ctx, parent, names[n-1], &attrs[n-1], hide)
}

// pruneDir reports whether it has taken a directory out of listings.
func (v *view) pruneDir(ctx context.Context, parent fabric.Ino, name string, dir *fabric.Attr, hide bool) bool {
	mark, err := v.mark(ctx, dir.Ino)
	if err != nil || mark == markKey {
		return false
	}
	if mark == markImplicit {
		cond := fabric.Cond{Ino: dir.Ino, Iver: dir.Iver} // it may be put as a key after its mark was read
		_, err := v.Remove(ctx, parent, name, fabric.RemoveDir, cond)
		// Without subdirectories, whatever keeps it from being removed is a key.
		if !errors.Is(err, fabric.NotEmpty) || dir.Nlink <= 2 {
			return err == nil
		}
	}
	if !hide {
		return false
	}
	if has, err := v.hasKeys(ctx, dir.Ino); has || err != nil {
		return false
	}
	if mark == markEmptied {
		return true
	}
	mode := fabric.XattrReplace
	if mark == "" {
		mode = fabric.XattrCreate
	}
	return v.asRoot().SetXattr(ctx, dir.Ino, dirXattr, []byte(markEmptied), mode) == nil
}

// removeEmptied removes the directories below dir that listings leave out.
func (v *view) removeEmptied(ctx context.Context, dir fabric.Ino) error {
	for e, err := range v.ReadDir(ctx, dir, fabric.Pos{}) {
		gone := false
		if err == nil && e.Attr.Type == fabric.TypeDir {
			gone, err = v.emptied(ctx, e.Attr.Ino)
		}
		if gone {
			if err = v.removeEmptied(ctx, e.Attr.Ino); err == nil {
				_, err = v.Remove(ctx, dir, e.Name, fabric.RemoveDir, fabric.Cond{})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
