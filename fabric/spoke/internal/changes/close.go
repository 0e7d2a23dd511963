package changes

import (
	"cmp"
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// A writer that is ahead of its link waits in close. The kernel holds no directory's lock then, and the call belongs to the
// process that has written.

// Close returns once a file may count as closed, and makes the caller's later changes follow it. After an error they do not.
func (d *Sender) Close(ctx context.Context, by meta.Caller, ino fabric.Ino) error {
	if by.DurableAtSpoke {
		d.Meta.CloseVersion(by.Writer, ino, pending.NoWindow)
		return by.Job.WriteErr()
	}
	for {
		first := d.Meta.CloseVersion(by.Writer, ino, d.Uploads.Window.Bytes())
		if len(first) == 0 {
			return cmp.Or(d.publishForOthers(ctx, by, ino), by.Job.WriteErr())
		}
		err := d.Files.AwaitPublished(ctx, first)
		refusal, refused := errors.AsType[*writeback.RefusedError](err)
		concernsOthers := refused && refusal.Ino != ino && by.Job != nil // if it concerns this job, the job is stopped by now
		if err != nil && !concernsOthers {
			return err
		}
	}
}

// publishForOthers waits for the publish of a closed file on which a job at another node may rely.
func (d *Sender) publishForOthers(ctx context.Context, by meta.Caller, ino fabric.Ino) error {
	own, hubAsks := meta.CompanyOf(d.Meta, by).MustPublish(ino)
	if own == nil || caller.Inherited(ctx) { // a script's child that exits does not finish the script's log
		return nil
	}
	if !hubAsks {
		return d.Files.AwaitPublished(ctx, own)
	}
	patience, stop := context.WithTimeout(ctx, order.Lag)
	defer stop()
	err := d.Files.AwaitPublished(patience, own)
	if patience.Err() != nil && ctx.Err() == nil {
		return nil
	}
	return err
}
