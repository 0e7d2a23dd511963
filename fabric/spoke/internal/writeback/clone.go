package writeback

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// TryClone sends a clone onto a file from OpenForWrite. ok is false if the file was written again or is no longer writable.
// Its writers are blocked until the outcome is known, even if the caller gives up, because they would build on content that is
// being replaced.
func (w *Writer) TryClone(
	ctx context.Context, f *dirty.File, op *namespace.Clone, skip fabric.Watcher,
) (ch fabric.Change, ok bool, err error) {
	if err := w.Locks.CheckNotLostHolder(ctx); err != nil {
		return ch, false, err
	}
	if err := f.Flush.Acquire(ctx); err != nil {
		return ch, false, err
	}
	f.Writing.Lock()
	unlock := func() {
		f.Writing.Unlock()
		f.Flush.Unlock()
	}
	basis, ready := w.Meta.BeginWrite(f, 0, nil) // a clone is not journaled, so its user does not matter
	if !ready || !f.Clean() {
		unlock()
		return ch, false, nil
	}
	op.Base = basis.Iver
	op.Mtime = w.Meta.Stamp()
	type outcome struct {
		r   namespace.OpResult
		err error
	}
	done := make(chan outcome)
	by := w.Hub.RequesterOf(ctx)
	abandoned := make(chan struct{})
	w.Go(func() {
		res, _, err := w.Hub.Submit(w.Ctx, by, []namespace.Op{op}, func([]namespace.OpResult) {})
		o := outcome{err: err}
		if err == nil {
			o.r = res[0]
			o.err = w.Commands.FinishOp(w.Ctx, op, &res[0], skip)
		}
		unlock()
		select {
		case done <- o:
		case <-abandoned: // the caller's own front end has not seen the result, so no observer is skipped
			w.Observers.InvalidatePages(w.Ctx, op.Dst, 0, 0, 0)
		}
	})
	select {
	case o := <-done:
		return fabric.Change{Before: o.r.Before, After: o.r.Attr}, o.err == nil, o.err
	case <-ctx.Done():
		by.Leave()
		close(abandoned)
		return ch, false, env.InDoubt(env.ContextError(ctx))
	}
}
