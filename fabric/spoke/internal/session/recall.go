package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// handler implements meta.Handler for one session.
type handler struct {
	k  *Keeper
	ss *remote.Session
}

// GiveBack implements meta.Handler.
func (h handler) GiveBack(r *meta.Return) {
	k, ss := h.k, h.ss
	for r.Stage == meta.Invalidating {
		k.Observers.Invalidate(ss.Ctx, r.Keys, 0)
		r.Invalidated()
	}
	if r.Stage == meta.Flushing {
		if err := h.flush(r); err != nil {
			return // the session has ended, and the recall with it
		}
	}
	if r.InvalidateAgain {
		k.Go(func() { k.Observers.InvalidatePages(ss.Ctx, r.Recall.Ino, 0, 0, 0) })
	}
	acknowledged := h.sendAck(r.Ack)
	r.End(acknowledged)
}

// flush sends the changes of an inode whose W accepts no more. It fails if the session ends first.
func (h handler) flush(r *meta.Return) error {
	k, ss := h.k, h.ss
	reporting, stopReports := context.WithCancel(ss.Ctx)
	defer stopReports()
	k.Go(func() { h.reportProgress(reporting, r) })
	if err := k.Meta.AwaitOps(ss.Ctx, r.Ops); err != nil {
		return err
	}
	if r.File != nil {
		r.File.WaitForWrites()
	}
	if r.Recall.Kind == rights.Take { // kernels may have fetched attributes while W was still usable
		k.Observers.Invalidate(ss.Ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: r.Recall.Ino}}, 0)
	}
	if r.File != nil {
		if err := h.publishOrPark(r.File); err != nil {
			return err
		}
	}
	stopReports()
	return r.Flushed()
}

// publishOrPark flushes a file through all failures, until the session ends.
func (h handler) publishOrPark(f *dirty.File) error {
	var pause time.Duration
	for {
		err := h.k.Files.Flush(h.ss.Ctx, f)
		isParked := fabric.CodeOf(err) == fabric.Fenced
		if err == nil || isParked {
			return nil
		}
		h.k.Log.Warn("flush for a recall failed; will retry", "ino", f.Ino, "err", err)
		if !env.Backoff(h.ss.Ctx, &pause) {
			return err
		}
	}
}

// reportProgress tells the hub how much of a recalled file is left to flush, until ctx ends. A silent holder would lose
// its session. Kept tells the hub whether the file is still being read here.
func (h handler) reportProgress(ctx context.Context, r *meta.Return) {
	t := time.NewTicker(rights.ReportEvery(h.ss.Lease))
	defer t.Stop()
	ino, shared := r.Recall.Ino, r.Recall.Kind == rights.Shared
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		left, escalated := r.Progress()
		if shared && escalated {
			h.k.Observers.Invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: ino}}, 0)
			shared = false
		}
		ack := rights.Ack{Ino: ino, Seq: r.Recall.Seq, Left: max(left, 1)}
		if shared || r.File == nil { // a directory's entries are in use until the ack
			ack.Kept = rights.R
		}
		if ctx.Err() == nil {
			_ = h.ss.Hub.Ack(ctx, []rights.Ack{ack}) // a lost report is replaced by the next one
		}
	}
}

// sendAck sends an ack until the hub accepts it. It reports false if the session ends first.
func (h handler) sendAck(a rights.Ack) bool {
	var pause time.Duration
	for h.ss.Hub.Ack(h.ss.Ctx, []rights.Ack{a}) != nil {
		if !env.Backoff(h.ss.Ctx, &pause) {
			return false
		}
	}
	return true
}

// PublishForStat implements meta.Handler.
func (h handler) PublishForStat(r rights.Recall, f *dirty.File) {
	k, ctx := h.k, h.ss.Ctx
	if err := k.Meta.AwaitOps(ctx, k.Meta.OpsBefore(r.Ino)); err != nil {
		return
	}
	var pause time.Duration
	for {
		err := k.Files.Flush(ctx, f)
		if err == nil {
			break
		}
		if fabric.CodeOf(err) == fabric.Fenced || !env.Backoff(ctx, &pause) {
			return // W or the session is lost
		}
	}
	h.sendAck(rights.Ack{Ino: r.Ino, Seq: r.Seq, Kept: rights.W | rights.R})
}

// PublishClosed implements meta.Handler.
func (h handler) PublishClosed(p rights.Poll, versions []order.Version, ops oplog.Point) {
	k, ctx := h.k, h.ss.Ctx
	if len(versions)+len(ops) > 0 {
		k.Go(func() { h.sendAck(rights.Ack{UID: p.UID, Seq: p.Number, Left: 1}) })
	}
	for {
		err := k.Files.AwaitPublished(ctx, versions)
		refusal, refused := errors.AsType[*writeback.RefusedError](err)
		if !refused {
			break
		}
		versions = slices.DeleteFunc(versions, func(v order.Version) bool { return v.Ino == refusal.Ino })
	}
	_ = k.Meta.AwaitOps(ctx, ops) // like a refused file, refused ops must not keep other nodes from making room
	if ctx.Err() == nil {
		h.sendAck(rights.Ack{UID: p.UID, Seq: p.Number})
	}
}

// Reacquire implements meta.Handler.
func (h handler) Reacquire(w rights.Want) {
	_, _ = h.k.Hub.Resolver().Acquire(h.ss.Ctx, w) // if it fails, the old company stays
}

// InvalidateAll implements meta.Handler.
func (h handler) InvalidateAll() { h.k.Observers.InvalidateAll(h.ss.Ctx) }

// Acknowledge implements meta.Handler.
func (h handler) Acknowledge(keys []fabric.Key, ack rights.Ack) {
	if len(keys) > 0 {
		h.k.Observers.Invalidate(h.ss.Ctx, keys, 0)
	}
	h.sendAck(ack)
}

// Release implements meta.Handler.
func (h handler) Release(r *meta.Release) {
	if h.k.Observers.Any() {
		keys := make([]fabric.Key, len(r.Grants))
		for i, g := range r.Grants {
			keys[i] = fabric.Key{Kind: fabric.KeyPages, Ino: g.Ino}
		}
		h.k.Observers.Invalidate(h.ss.Ctx, keys, 0)
	}
	r.Invalidated()
	h.ss.Hub.Release(h.ss.Ctx, r.Grants) // if this is lost, the hub recalls the rights when it needs them
}
