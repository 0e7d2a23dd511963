package fsutil

import (
	"context"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// restoreAll restores the entries of a directory. Files with one name are copied in bulk where they replace nothing, and
// otherwise in parallel, so that they share the hub's commits.
func (r *restorer) restoreAll(ctx context.Context, was, dir fabric.Ino, to string) error {
	return forEachBatch(ctx, r.fs, was, func(batch []fabric.Entry) error {
		var files, left []fabric.Entry
		for _, e := range batch {
			if isSingleFile(e.Attr) {
				files = append(files, e)
			} else {
				left = append(left, e)
			}
		}
		for some := range slices.Chunk(files, fabric.MaxCopies) {
			passedOver, err := r.copyInBulk(ctx, some, dir, to)
			if err != nil {
				return withOp("restore "+to, err)
			}
			left = append(left, passedOver...)
		}
		return forEachOf(left, isSingleFile, func(e fabric.Entry) error { return r.restore(ctx, e.Attr, dir, path.Join(to, e.Name)) })
	})
}

func isSingleFile(a fabric.Attr) bool { return a.Type == fabric.TypeFile && a.Nlink == 1 }

// copyInBulk copies files into the directory at the path to, and returns those that it has passed over.
func (r *restorer) copyInBulk(ctx context.Context, files []fabric.Entry, dir fabric.Ino, to string) (left []fabric.Entry, _ error) {
	copies := make([]fabric.Copy, len(files))
	err := inParallel(len(files), func(i int) error { // the hub may have to say what has become of each file
		e := files[i]
		given, err := r.narrowed(ctx, e.Attr, path.Join(to, e.Name))
		copies[i] = fabric.Copy{Name: e.Name, Of: e.Attr.Ino, Permissions: given.Permissions()}
		return withOp(e.Name, err)
	})
	if err != nil {
		return nil, err
	}
	made, err := fabric.MakeCopies(ctx, r.fs, dir, copies)
	if err != nil {
		return nil, err
	}
	for i, e := range files {
		if made[i] == 0 {
			left = append(left, e)
			continue
		}
		given := e.Attr
		given.SetPermissions(copies[i].Permissions)
		r.noteNarrowed(ctx, given, e.Attr.Permissions(), path.Join(to, e.Name))
	}
	return left, nil
}
