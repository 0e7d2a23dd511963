package planfs

import (
	"context"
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
