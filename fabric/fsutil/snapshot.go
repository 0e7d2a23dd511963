package fsutil

import (
	"cmp"
	"context"
	"errors"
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
	if fs.Root().Snapshot() != 0 {
		return nil, &fabric.Error{
			Op: "list snapshots", Code: fabric.NotExist, Err: errors.New("this portal shows one snapshot: use a portal of the live tree"),
		}
	}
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
