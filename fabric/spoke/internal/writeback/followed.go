package writeback

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/internal/retry"
)

// This file publishes the closed files that changes wait for.

// RefusedError means that the hub does not take a file's publish.
type RefusedError struct {
	Ino fabric.Ino
	Err error
}

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// AwaitPublished returns once some versions are published, parked or discarded. It waits through outages. If the hub refuses
// a file, as over a quota, it returns a RefusedError. The file's jobs are stopped by then. Other changes no longer follow it,
// because they may be what makes room for it.
func (w *Writer) AwaitPublished(ctx context.Context, versions []order.Version) error {
	if len(versions) == 0 {
		return nil
	}
	defer w.Waits.Begin("the upload of files that the same user has closed").End()
	others := w.Meta.Follow(versions[1:]) // they are uploaded while the loop flushes the first
	w.FlushFollowed(others)
	for _, v := range versions {
		var pause time.Duration
		for w.Meta.FileState(v.Ino).Dirty.IsUnpublished(v) {
			err := w.Sync(ctx, v.Ino)
			if isRefusedFlush(err) {
				w.Closed.Remove(v.Ino)
				return &RefusedError{v.Ino, err}
			}
			if w.Ctx.Err() != nil {
				return fabric.Unavailable
			}
			if err == nil {
				continue
			}
			if !env.Backoff(ctx, &pause) {
				return env.ContextError(ctx)
			}
		}
	}
	return nil
}

// FlushFollowed starts to flush the files from meta.Cache.Follow. Such flushes have slots of their own, so that they never queue
// behind the long uploads of other writers.
func (w *Writer) FlushFollowed(files []*dirty.File) {
	for _, f := range files {
		w.Go(func() { w.runFollowedFlush(f) })
	}
}

// runFollowedFlush flushes a file until no change waits for it.
func (w *Writer) runFollowedFlush(f *dirty.File) {
	for {
		if err := f.Flush.Acquire(w.Ctx); err != nil {
			return
		}
		ended := f.EndFollowIfPublished()
		if ended {
			f.Flush.Unlock()
			return
		}
		freeSlot, err := w.takeSlot(f, upload.Followed)
		if err != nil {
			f.Flush.Unlock()
			return
		}
		w.flushInBackground(f, freeSlot) // it releases f.Flush and the slot
		ended = f.EndFollowIfPublished()
		if ended {
			return
		}
		if !retry.Sleep(w.Ctx, env.RetryPause) { // the pause gives recovery its turn at f.Flush
			return
		}
	}
}
