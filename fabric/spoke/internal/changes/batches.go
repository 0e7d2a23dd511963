package changes

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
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
		ss, err := d.AwaitSession(d.Ctx)
		if err != nil {
			return
		}
		b := d.Meta.BeginBatch(ss.Session)
		if len(b.Release) > 0 {
			d.Go(func() { ss.Hub.Release(ss.Ctx, b.Release) }) // if this is lost, the hub recalls W when it needs it
		}
		if b.HeldUp {
			d.files.HurryUploads()
		}
		if len(b.Ops) == 0 {
			d.waitForWork(ss, b.Rest)
		} else if err := d.sendBatch(ss, b); err == nil {
			pause = 0
		} else if env.Backoff(ss.Ctx, &pause) {
			d.Log.Warn("sending deferred operations failed; will retry", "err", err)
		}
	}
}

// waitForWork waits for a wake-up, or for rest unless that is 0.
func (d *Sender) waitForWork(ss *remote.Session, rest time.Duration) {
	var due <-chan time.Time
	if rest > 0 {
		due = time.After(rest)
	}
	select {
	case <-due:
	case <-d.Meta.Work():
	case <-ss.Ctx.Done():
	}
}

func (d *Sender) sendBatch(ss *remote.Session, b *meta.Batch) error {
	if b.Skips { // a crash must not let the ops behind them through
		d.Journal.NoteSkips()
	}
	began := d.Now()
	results, err := d.SendBatch(ss, b.Ops)
	if err != nil {
		return d.Meta.FinishBatch(ss.Session, b, nil, err)
	}
	d.files.Window.Add(order.Upload{Began: began, Ended: d.Now(), Bytes: int64(b.Bytes)}) // small files travel in batches
	if count := d.Meta.NoteConflicts(ss.Session, b, results); count > 0 {
		d.Log.Warn("deferred operations conflict, or follow lost changes; parked new names and skipped the rest",
			"changes", count, "in", namespace.ParkName)
	}
	if len(b.Steps) == 0 || results[0].Code != fabric.OK {
		d.Journal.NoteSkips()
		return d.Meta.FinishBatch(ss.Session, b, results, nil)
	}
	d.Journal.Dequeue(b, func() { err = d.Meta.FinishBatch(ss.Session, b, results, nil) })
	d.files.Wake() // files may have been waiting for their names to reach the hub
	return err
}
