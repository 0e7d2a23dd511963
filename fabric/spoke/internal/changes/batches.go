package changes

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// RunBatches sends deferred ops and marker changes to the hub, one command at a time to keep them in order, until the spoke
// closes. The next session sends whatever a lost one has left.
func (d *Sender) RunBatches() {
	var pause time.Duration
	for d.Ctx.Err() == nil {
		ss, err := d.Hub.AwaitSession(d.Ctx)
		if err != nil {
			return
		}
		b := ss.BeginBatch()
		if len(b.Release) > 0 {
			d.Go(func() { ss.Hub.Release(ss.Ctx, b.Release) }) // if this is lost, the hub recalls W when it needs it
		}
		if b.HeldUp { // the uploads that an awaited op follows must not wait for more files
			d.Uploads.Hurry()
		}
		if len(b.Ops) == 0 {
			awaitWork(ss.Ctx, b)
			continue
		}
		err = d.sendBatch(ss, b)
		if err == nil {
			pause = 0
			continue
		}
		sessionGoesOn := env.Backoff(ss.Ctx, &pause)
		if sessionGoesOn {
			d.Log.Warn("sending deferred operations failed; will retry", "err", err)
		}
	}
}

// awaitWork waits until the batch after an empty one may have something.
func awaitWork(ctx context.Context, empty *meta.Batch) {
	var due <-chan time.Time
	if empty.Rest > 0 {
		due = time.After(empty.Rest)
	}
	select {
	case <-due:
	case <-empty.Work:
	case <-ctx.Done():
	}
}

// sendBatch sends a batch and ends it. After an error its ops are still queued.
func (d *Sender) sendBatch(ss *remote.Session, b *meta.Batch) error {
	if b.Skips { // a crash must not let the ops behind them through
		d.Journal.NoteSkips()
	}
	for _, ino := range b.Parks {
		d.Files.FailKeptOpens(ino)
	}
	began := d.Now()
	reply, err := d.Hub.SendBatch(ss, b.Ops)
	if err != nil {
		b.Fail(err)
		return err
	}
	d.Uploads.Window.Add(order.Upload{Began: began, Ended: d.Now(), Bytes: int64(b.Bytes)}) // small files travel in batches
	answered := b.Answer(reply.Grants, reply.Results)
	if answered.Conflicts > 0 {
		d.Log.Warn("deferred operations conflict, or follow lost changes; parked new names and skipped the rest",
			"changes", answered.Conflicts, "in", namespace.ParkName)
	}
	err = d.Journal.FinishBatch(answered)
	if len(b.Steps) > 0 {
		d.Files.Wake() // files may have been waiting for their names to reach the hub
	}
	return err
}
