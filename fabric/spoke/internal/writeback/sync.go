package writeback

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/internal/invariant"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// Durability says what must be durable when Commit returns.
type Durability struct {
	Ino fabric.Ino  // the file whose writes count, or 0
	Ops oplog.Point // the deferred ops that count
	// AtSpoke means that the journal is enough, if the hub holds the file for this node for up to Hold.
	AtSpoke bool
	Hold    time.Duration
}

// Commit makes writes and deferred ops as durable as d requires.
func (w *Writer) Commit(ctx context.Context, d Durability) error {
	defer w.Uploads.ReportProgress(ctx)()
	if !d.AtSpoke {
		return w.commitToHub(ctx, d.Ino, d.Ops)
	}
	for { // again whenever the journal has regained its second copy
		ok, err := w.commitToJournal(ctx, d)
		needsHub := !ok && err == nil
		if needsHub {
			return w.commitToHub(ctx, d.Ino, d.Ops)
		}
		if !errors.Is(err, errNoCopy) {
			return err
		}
		ok, err = w.commitWhileNoCopy(ctx, d.Ino, d.Ops)
		if ok || err != nil {
			return err
		}
	}
}

// errNoCopy means that the journal would be enough if it had its second copy.
var errNoCopy = errors.New("the journal has no second copy")

// recheckCopy is how often a commit that waits for the hub looks for a new copy of the journal.
const recheckCopy = time.Second

// commitWhileNoCopy is commitToHub, but returns false as soon as the journal has a copy again. An upload may take hours.
func (w *Writer) commitWhileNoCopy(ctx context.Context, ino fabric.Ino, ops oplog.Point) (ok bool, err error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for retry.Sleep(waiting, recheckCopy) {
			enough, err := w.Journal.SyncCopy(waiting)
			if enough && err == nil {
				stop()
			}
		}
	}()
	err = w.commitToHub(waiting, ino, ops)
	copyIsBack := fabric.CodeOf(err) == fabric.Canceled && waiting.Err() != nil && ctx.Err() == nil
	if copyIsBack {
		return false, nil
	}
	return err == nil, err
}

// commitToHub is Commit under durable=hub, for a file and some deferred ops.
func (w *Writer) commitToHub(ctx context.Context, ino fabric.Ino, ops oplog.Point) error {
	w.Meta.HurryForSync(ino, ops)
	if err := w.Sync(ctx, ino); err != nil {
		return err
	}
	return w.Meta.AwaitOps(ctx, ops)
}

// FlushAll publishes everything that is dirty now.
func (w *Writer) FlushAll(ctx context.Context) error {
	all := w.Meta.DirtyFiles()
	errs := []error{w.Meta.AwaitAllOps(ctx)}
	for _, f := range all {
		errs = append(errs, w.Flush(ctx, f))
	}
	return errors.Join(errs...)
}

// Flush publishes a file's dirty data now. Unlike Sync, it runs on the caller's goroutine, and does not repeat a flush that fails.
func (w *Writer) Flush(ctx context.Context, f *dirty.File) error {
	if err := w.lockFlush(ctx, f); err != nil {
		return err
	}
	defer f.Flush.Unlock()
	return w.flushVersion(ctx, f, awaited)
}

// lockFlush locks f.Flush. If a background flush holds it, that flush stops waiting for other files to share its
// upload.
func (w *Writer) lockFlush(ctx context.Context, f *dirty.File) error {
	locked := f.Flush.TryLock()
	if locked {
		return nil
	}
	f.Waiters.Add(1)
	defer f.Waiters.Add(-1)
	w.Uploads.Hurry()
	w.Meta.HurryOpsOf(f.Ino)
	return f.Flush.Acquire(ctx)
}

// Sync makes a file durable at the hub. It waits through outages and lost sessions for as long as the writes can still be
// published, and returns Fenced if they are parked meanwhile.
func (w *Writer) Sync(ctx context.Context, ino fabric.Ino) error {
	f := w.Meta.File(ino)
	if f == nil {
		return nil
	}
	for pause := time.Duration(0); ; {
		err := w.syncOnce(ctx, f)
		isRetry := pause > 0
		if err == nil && isRetry && f.WasGivenUp() { // the writes are gone from the file, but were not published
			return fabric.Fenced
		}
		isHopeless := isRefusedFlush(err) || errors.Is(err, storage.ErrNotExist) || f.WasGivenUp()
		if err == nil || isHopeless || w.isCalledOff(ctx) {
			return err
		}
		if !env.Backoff(ctx, &pause) {
			return env.ContextError(ctx)
		}
	}
}

// isCalledOff reports whether a caller has given up, or the spoke has closed.
func (w *Writer) isCalledOff(ctx context.Context) bool { return ctx.Err() != nil || w.Ended() != nil }

// syncOnce runs one flush on another goroutine, so that the caller can give up. The flush itself cannot, because a publish is
// retried until its outcome is known, however long a partition lasts.
func (w *Writer) syncOnce(ctx context.Context, f *dirty.File) error {
	if err := w.lockFlush(ctx, f); err != nil {
		return err
	}
	written, _ := f.Newest()
	done := make(chan error, 1)
	flushing, step := observe.StartStep(observe.Inherit(w.Ctx, ctx), "spoke.flush")
	w.Go(func() {
		err := w.flushVersion(flushing, f, awaited)
		step.End(err)
		if err == nil && f.IsUnpublished(written) {
			invariant.Violated("sync of inode %#x left a journal record up to %d unpublished", uint64(f.Ino), written.Seq)
		}
		f.Flush.Unlock()
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return env.ContextError(ctx)
	}
}

// commitToJournal is Commit under durable=spoke. ok is false if the journal is not enough and the data must go to the
// hub. It returns errNoCopy if a second copy of the journal would do too.
func (w *Writer) commitToJournal(ctx context.Context, d Durability) (ok bool, err error) {
	if err := w.journalSyncPoint(d.Ino); err != nil {
		return false, nil // syncing to the hub needs no journal space
	}
	if err := w.Meta.AwaitJournaled(ctx, d.Ops); err != nil {
		return false, err
	}
	enough, err := w.Journal.SyncWithCopy(ctx)
	switch {
	case ctx.Err() != nil:
		return false, env.ContextError(ctx)
	case err != nil:
		return false, &fabric.Error{Op: "sync", Ino: d.Ino, Code: content.Code(err), Err: err}
	case !enough:
		return false, errNoCopy
	}
	return w.Meta.Protect(ctx, d.Ino, d.Ops, d.Hold)
}

// journalSyncPoint records that a file's current data is about to be acknowledged. From then on it is parked rather
// than dropped, even if the file is removed. The journal calls that Promised, which is unrelated to a namespace.Promise.
func (w *Writer) journalSyncPoint(ino fabric.Ino) error {
	state := w.Meta.FileState(ino)
	if !state.IsNamedAndDirty() {
		return nil
	}
	f := state.Dirty
	seq, unsynced := f.Unsynced()
	w.Journal.WriteNote(f)
	if !unsynced {
		return nil
	}
	if _, _, err := w.Journal.Append(journal.Record{Type: journal.Promised, Ino: ino, Seq: seq}, nil); err != nil {
		return err
	}
	f.NoteSynced(seq)
	return nil
}
