package writeback

import (
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// The flusher looks for due files scansPerLinger times in each Config.Linger, but its ticks are at least minTick apart.
	scansPerLinger = 4
	minTick        = 10 * time.Millisecond
	// From manyDirtyFiles on, the flusher rests for scanPause after each scan. Each close wakes it, so the cost of loading many
	// files would otherwise grow with the square of their number.
	manyDirtyFiles = 128
	scanPause      = 20 * time.Millisecond
	// failedFlushPause is how long a background flush that has failed keeps the file from being flushed again.
	failedFlushPause = 200 * time.Millisecond
)

// RunFlusher flushes the dirty files that are due, several at once, until the spoke closes. Before each scan it also releases
// the reservations, removed files, jobs and pins that are no longer needed.
func (w *Writer) RunFlusher() {
	tick := time.NewTicker(max(w.cfg.Linger/scansPerLinger, minTick))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-w.work:
		case <-w.Ctx.Done():
			return
		}
		w.Quota.ReleaseIdle()
		w.ReleaseKept()
		w.Jobs.ForgetEnded()
		w.Uploads.ReleaseSparePins()
		if w.Closed.IsOutrun() {
			w.Uploads.Hurry()
		}
		due, all := w.Meta.DueFiles()
		for _, f := range due {
			if f.Flush.Held() {
				continue
			}
			if err := w.startFlush(f); err != nil {
				return
			}
		}
		if all >= manyDirtyFiles {
			retry.Sleep(w.Ctx, scanPause)
		}
	}
}

// startFlush waits for a slot, and flushes a file unless somebody else is doing that. It fails only if the spoke closes first.
func (w *Writer) startFlush(f *dirty.File) error {
	freeSlot, err := w.takeSlot(f, upload.Due)
	if err != nil {
		return err
	}
	locked := f.Flush.TryLock() // after the slot, or an fsync of the file would have to wait for a slot too
	if locked {
		w.Go(func() { w.flushInBackground(f, freeSlot) })
	} else {
		freeSlot()
	}
	return nil
}

// takeSlot waits for a slot in a lane, or in that of tiny files. It fails only if the spoke closes first.
func (w *Writer) takeSlot(f *dirty.File, lane upload.Lane) (free func(), _ error) {
	if f.Inline() {
		lane = upload.Inline
	}
	return w.Uploads.Slots.Take(w.Ctx, lane)
}

// flushInBackground flushes a file that nobody waits for. The flush of a Streaming file takes in further writes, and any other
// shares its last upload with other files. The caller holds f.Flush and a slot, and this function releases both.
func (w *Writer) flushInBackground(f *dirty.File, freeSlot func()) {
	defer freeSlot()
	mode := flushMode{freeSlot: freeSlot}
	if f.Streaming() {
		mode.Pace = upload.Alone
		defer w.Wake()
	} else {
		mode.Options = upload.Options{Pace: upload.Bundled, IsAwaited: func() bool { return f.Waiters.Load() > 0 }, Joined: freeSlot}
	}
	defer f.Flush.Unlock()
	err := w.flushVersion(w.Ctx, f, mode)
	if err != nil && w.Ctx.Err() == nil {
		w.Log.Warn("flush failed; will retry", "ino", f.Ino, "err", err)
		retry.Sleep(w.Ctx, failedFlushPause)
	}
}

// ReleaseKept frees the removed files that no round and no other node needs any more.
func (w *Writer) ReleaseKept() {
	for _, ino := range w.Closed.TakeReleased() {
		w.Orphans.Release(w.Meta.ForgetOrphan(ino))
	}
}
