package fuse

import (
	"context"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// After a local rmdir, the kernel itself answers ENOENT for all names in that directory. It does not learn of another
// site's rmdir, so the mount gives the same answers.

// statusIn is status for a request about names in directories.
func (f *files) statusIn(ctx context.Context, err error, dirs ...uint64) fuse.Status {
	if f.removedDir(ctx, err, dirs...) {
		return fuse.ENOENT
	}
	return f.status(err)
}

// removedDir reports whether a request has failed because one of its directories was removed. If the mount's root or a
// snapshot is gone, the error stays ESTALE, so that no job takes its data set for empty.
func (f *files) removedDir(ctx context.Context, err error, dirs ...uint64) bool {
	if fabric.CodeOf(err) != fabric.Stale {
		return false
	}
	stat := func(ino fabric.Ino) fabric.Code {
		_, err := f.asRoot().Stat(ctx, ino)
		return fabric.CodeOf(err)
	}
	removed := func(node uint64) bool { return f.ino(node).Snapshot() == 0 && stat(f.ino(node)) == fabric.Stale }
	if !slices.ContainsFunc(dirs, removed) {
		return false
	}
	code := stat(f.root())
	if code == fabric.Stale {
		f.replaceRemovedRoot()
	}
	return code == fabric.OK
}
