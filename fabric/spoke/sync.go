package spoke

import (
	"cmp"
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Sync returns once an inode's writes and its and the caller's deferred ops are durable: at the hub, or under durable=spoke in
// the journal. For a directory in which a deferred op has met a conflict, it returns Fenced once. It also fails if the caller's job has
// lost a change, and has not had an error for that yet.
func (v *view) Sync(ctx context.Context, ino fabric.Ino) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if v.durableAtSpoke() {
		v.s.parts.Meta.CloseVersion(v.writer(), ino, pending.NoWindow)
	}
	by := v.caller(ctx)
	if err := v.s.parts.Changes.Commit(ctx, by, ino); err != nil {
		return err
	}
	conflicted := v.s.parts.Meta.TakeConflict(ino)
	if conflicted {
		return fabric.Fenced
	}
	return by.Job.WriteErr()
}

// Sync implements fabric.File. If data has been parked since the last Sync, it returns Fenced. If lostWrites holds, so do all
// later calls. Otherwise only this one fails.
func (h *handle) Sync(ctx context.Context) error {
	if h.fenced() || h.lostWrites() {
		return fabric.Fenced
	}
	if err := h.v.Sync(ctx, h.ino); err != nil {
		return err
	}
	parked := h.open.TakeParks()
	if parked || h.lostWrites() {
		return fabric.Fenced
	}
	return nil
}

// UploadWindow implements fabric.Uploader.
func (h *handle) UploadWindow() int64 { return h.v.s.parts.Uploads.SlowLinkWindow() }

// Upload implements fabric.Uploader.
func (h *handle) Upload(ctx context.Context) error { return h.v.s.parts.Files.Sync(ctx, h.ino) }

// awaitPublished waits until the hub has all that the node has written. A parked file is at the hub too. As with Sync, it is an
// error only for a job with an untold loss.
func (v *view) awaitPublished(ctx context.Context) error {
	err := v.s.FlushAll(ctx)
	for errors.Is(err, fabric.Unknown) && ctx.Err() == nil { // the next session finds out
		err = v.s.FlushAll(ctx)
	}
	if errors.Is(err, fabric.Fenced) {
		err = v.s.FlushAll(ctx)
	}
	return cmp.Or(err, v.caller(ctx).Job.WriteErr())
}
