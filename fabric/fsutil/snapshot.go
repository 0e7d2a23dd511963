package fsutil

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Version is one version of a file or directory.
type Version struct {
	Snapshots []string // that have this version, oldest first; empty if only the live tree has it
	Attr      fabric.Attr
}

// snapshotsOf lists the snapshots that are visible in a directory.
func snapshotsOf(ctx context.Context, fs fabric.FS, dir fabric.Ino) (out []fabric.Entry, err error) {
	list, err := fs.Lookup(ctx, dir, fabric.SnapshotDir)
	if err != nil {
		return nil, err
	}
	for e, err := range fs.ReadDir(ctx, list.Ino, fabric.Pos{}) {
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

// covering is a snapshot of a directory on the way to a path.
type covering struct {
	fabric.Entry
	rest []string // of the path, below that directory
}

// find returns what the snapshot has at the path.
func (c covering) find(ctx context.Context, fs fabric.FS) (fabric.Attr, error) {
	if len(c.rest) == 0 {
		return c.Attr, nil
	}
	attrs, err := fs.Walk(ctx, c.Attr.Ino, c.rest)
	if err != nil {
		return fabric.Attr{}, err
	}
	return attrs[len(attrs)-1], nil
}

// snapshotsAlong lists the snapshots of the root and of each directory of a path, as far as the path still exists.
func snapshotsAlong(ctx context.Context, fs fabric.FS, path []string) (all []covering, err error) {
	for dir, depth := fs.Root(), 0; ; depth++ {
		here, err := snapshotsOf(ctx, fs, dir)
		if err != nil {
			return nil, err
		}
		for _, e := range here {
			if !slices.ContainsFunc(all, func(c covering) bool { return c.Name == e.Name }) {
				all = append(all, covering{e, path[depth:]})
			}
		}
		if depth == len(path) {
			return all, nil
		}
		next, err := fs.Lookup(ctx, dir, path[depth])
		if fabric.CodeOf(err) == fabric.NotExist || err == nil && next.Type != fabric.TypeDir {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		dir = next.Ino
	}
}

// History lists the versions of a path, oldest first. It follows the path and not the inode, so versions may be
// different files.
func History(ctx context.Context, fs fabric.FS, path string) ([]Version, error) {
	names := Split(path)
	if len(names) == 0 {
		return nil, &fabric.Error{Op: "history of the root directory", Code: fabric.Invalid}
	}
	all, err := snapshotsAlong(ctx, fs, names)
	if err != nil {
		return nil, err
	}
	now, err := fs.Walk(ctx, fs.Root(), names)
	slices.SortStableFunc(all, func(a, b covering) int { return cmp.Compare(a.Cookie, b.Cookie) })
	var out []Version
	add := func(a fabric.Attr, names ...string) {
		if n := len(out) - 1; n >= 0 && out[n].Attr.Ino.Live() == a.Ino.Live() && out[n].Attr.Iver == a.Iver {
			out[n].Snapshots = append(out[n].Snapshots, names...)
			return
		}
		out = append(out, Version{Snapshots: names, Attr: a})
	}
	for _, s := range all {
		if a, err := s.find(ctx, fs); err == nil {
			add(a, s.Name)
		}
	}
	if err == nil {
		add(now[len(now)-1])
	}
	if len(out) == 0 {
		return nil, &fabric.Error{Op: path, Code: fabric.NotExist}
	}
	return out, nil
}

// Restore copies a file or tree from a snapshot to a path, sharing its content. Files at the destination are
// replaced one by one, each atomically; files that the snapshot lacks stay.
func Restore(ctx context.Context, fs fabric.FS, snapshot, from, to string) error {
	all, err := snapshotsAlong(ctx, fs, Split(from))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(c covering) bool { return c.Name == snapshot })
	if i < 0 {
		return &fabric.Error{Op: fmt.Sprintf("snapshot %q of %s", snapshot, from), Code: fabric.NotExist}
	}
	was, err := all[i].find(ctx, fs)
	if err != nil {
		return withOp(fmt.Sprintf("%s in snapshot %q", from, snapshot), err)
	}
	if len(Split(to)) == 0 {
		return restoreAll(ctx, fs, was.Ino, fs.Root())
	}
	dir, name, err := lookupParent(ctx, fs, to)
	if err != nil {
		return err
	}
	return restore(ctx, fs, was, dir.Ino, name)
}

// restore recreates a snapshot's file or tree under a name in dir.
func restore(ctx context.Context, fs fabric.FS, was fabric.Attr, dir fabric.Ino, name string) error {
	spec := fabric.NodeSpec{Type: was.Type, Mode: was.Mode, Rdev: was.Rdev}
	var made fabric.Attr
	var err error
	switch was.Type {
	case fabric.TypeFile:
		if made, _, err = fs.Make(ctx, dir, "", spec); err != nil {
			return err
		}
		if _, err = fs.Clone(ctx, made.Ino, []fabric.Part{{Ino: was.Ino, Len: -1}}); err == nil {
			if err = copyAttrs(ctx, fs, was, made.Ino); err == nil {
				_, _, err = fs.Replace(ctx, made.Ino, dir, name, fabric.Cond{})
			}
		}
		if err != nil {
			fs.Discard(ctx, made.Ino) // if this fails, the file is freed with the session
		}
		return withOp("restore "+name, err)
	case fabric.TypeSymlink:
		if spec.Target, err = fs.ReadLink(ctx, was.Ino); err != nil {
			return err
		}
	}
	made, _, err = fs.Make(ctx, dir, name, spec)
	if fabric.CodeOf(err) == fabric.Exist {
		if made, err = fs.Lookup(ctx, dir, name); err == nil && made.Type != was.Type {
			err = fmt.Errorf("a file of another type has that name: %w", fabric.Exist)
		}
	}
	if err != nil {
		return withOp("restore "+name, err)
	}
	if was.Type == fabric.TypeDir {
		if err := restoreAll(ctx, fs, was.Ino, made.Ino); err != nil {
			return err
		}
	}
	return withOp("restore "+name, copyAttrs(ctx, fs, was, made.Ino))
}

func restoreAll(ctx context.Context, fs fabric.FS, was, dir fabric.Ino) error {
	for e, err := range fs.ReadDir(ctx, was, fabric.Pos{}) {
		if err != nil {
			return err
		}
		a, err := fs.Stat(ctx, e.Attr.Ino)
		if err != nil {
			return err
		}
		if err := restore(ctx, fs, a, dir, e.Name); err != nil {
			return err
		}
	}
	return nil
}

// copyAttrs gives an inode the owner, mode, times and extended attributes of another.
func copyAttrs(ctx context.Context, fs fabric.FS, was fabric.Attr, ino fabric.Ino) error {
	names, err := fs.ListXattr(ctx, was.Ino)
	if err != nil {
		return err
	}
	for _, name := range names {
		value := make([]byte, fabric.MaxXattrValue)
		n, err := fs.Xattr(ctx, was.Ino, name, value)
		if err != nil {
			return err
		}
		if err := fs.SetXattr(ctx, ino, name, value[:n], fabric.XattrAny); err != nil {
			return err
		}
	}
	if _, err := fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID, UID: was.UID, GID: was.GID}); err != nil {
		return err
	}
	_, err = fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetMode | fabric.SetAtime | fabric.SetMtime, Mode: was.Mode, Atime: was.Atime, Mtime: was.Mtime})
	return err
}
