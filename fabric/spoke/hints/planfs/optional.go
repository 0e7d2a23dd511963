package planfs

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// StatFSAt implements fabric.DirStatFS.
func (v *view) StatFSAt(ctx context.Context, ino fabric.Ino) (fabric.Usage, error) {
	if isVirtual(ino) {
		ino = v.Root()
	}
	return fabric.StatFSAt(ctx, v.FS, ino)
}

// ContentID implements fabric.ContentIdentifier.
func (v *view) ContentID(ctx context.Context, ino fabric.Ino, wait time.Duration) (fabric.ContentID, bool, error) {
	if isVirtual(ino) {
		return fabric.ContentID{}, false, nil
	}
	return fabric.IdentifyContent(ctx, v.FS, ino, wait)
}

// NeedsOpens passes on the question of a mount that could turn to no-open.
func (v *view) NeedsOpens(ctx context.Context) bool {
	judge, ok := v.FS.(interface{ NeedsOpens(context.Context) bool })
	return !ok || judge.NeedsOpens(ctx)
}

// Withdrawn implements fabric.WithdrawalReader.
func (v *view) Withdrawn(ctx context.Context, then fabric.Attr) (fabric.Permissions, error) {
	if isVirtual(then.Ino) {
		return then.Permissions(), nil
	}
	return fabric.PermissionsOfCopy(ctx, v.FS, then)
}

// MakeCopies implements fabric.Copier.
func (v *view) MakeCopies(ctx context.Context, dir fabric.Ino, copies []fabric.Copy) ([]fabric.Ino, error) {
	if isVirtual(dir) || slices.ContainsFunc(copies, func(c fabric.Copy) bool { return isVirtual(c.Of) || v.isTop(dir, c.Name) }) {
		return make([]fabric.Ino, len(copies)), nil
	}
	return fabric.MakeCopies(ctx, v.FS, dir, copies)
}
