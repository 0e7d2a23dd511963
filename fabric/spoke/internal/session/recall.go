package session

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// Listen begins to answer a session's recalls.
func (k *Keeper) Listen(ss *meta.Session) { k.Go(func() { k.runEvents(ss) }) }

// runEvents handles the hub's messages for a session. It reopens the stream when it breaks, and the hub then repeats
// the unanswered recalls.
func (k *Keeper) runEvents(ss *meta.Session) {
	var pause time.Duration
	lostBlobs := &blobUploader{Keeper: k, sem: make(chan struct{}, maxBlobUploads)}
	for ss.Ctx.Err() == nil {
		k.locks.ReportAllWaiters() // the hub may have a new leader
		for m, err := range remote.LinkOf(ss).Hub.Events(ss.Ctx) {
			if err != nil {
				break
			}
			pause = 0
			switch m := m.(type) {
			case *rights.Recall:
				k.recalls.Add(1)
				k.handleRecall(ss, *m)
			case *rights.Invalidation:
				k.Meta.Invalidate(ss, m)
			case *rights.Push:
				k.Meta.Push(ss, m)
			case *rights.BlobRequest:
				lostBlobs.handle(ss, m)
			case *rights.ClientMoved:
				remote.LinkOf(ss).ClientMoved(m.Number)
			case *rights.LockAvailable:
				k.locks.HandleAvailable(m.Ino, m.Kind, m.Owner)
			}
		}
		if !env.Backoff(ss.Ctx, &pause) {
			return
		}
	}
}

// handleRecall starts a recall, at once or at the end of the minimum hold time.
func (k *Keeper) handleRecall(ss *meta.Session, r rights.Recall) {
	if r.Kind == rights.RecallReport {
		ack, ok := k.Meta.Report(ss, r)
		if ack != nil {
			k.Go(func() { k.acknowledge(ss, *ack) })
		}
		if ok {
			return
		}
		r.Kind = rights.RecallPublish
	}
	r, delayed := k.Meta.Delays(ss, r)
	if !delayed {
		k.Meta.Recall(ss, r)
		return
	}
	k.Go(func() {
		if k.Meta.AwaitMinHold(ss, r); ss.Ctx.Err() == nil {
			k.Meta.Recall(ss, r)
		}
	})
}

// acknowledge sends an ack until the hub accepts it. It reports false if the session ends first.
func (k *Keeper) acknowledge(ss *meta.Session, a rights.Ack) bool {
	var pause time.Duration
	for remote.LinkOf(ss).Hub.Ack(ss.Ctx, []rights.Ack{a}) != nil {
		if !env.Backoff(ss.Ctx, &pause) {
			return false
		}
	}
	return true
}

// GiveBack implements meta.Handler.
func (k *Keeper) GiveBack(ss *meta.Session, g rights.Give) {
	r := k.Meta.BeginReturn(ss, g)
	for r.Stage == meta.Invalidating {
		k.Observers.Invalidate(ss.Ctx, r.Keys, 0)
		k.Meta.Invalidated(r)
	}
	if r.Stage == meta.Flushing && (!k.flushForRecall(ss, g.Recall) || k.Meta.Flushed(r) != nil) {
		return
	}
	if r.InvalidateAgain {
		k.Go(func() { k.Observers.InvalidatePages(ss.Ctx, g.Recall.Ino, 0, 0, 0) })
	}
	k.Meta.EndReturn(r, k.acknowledge(ss, r.Ack))
}

// flushForRecall sends the changes of an inode whose W accepts no more. It reports false if the session ends first.
func (k *Keeper) flushForRecall(ss *meta.Session, r rights.Recall) bool {
	f := k.Meta.File(r.Ino) // read once, because parking replaces it
	ops := k.Meta.OpsBefore(r.Ino)
	done, stop := context.WithCancel(ss.Ctx)
	defer stop()
	k.Go(func() { k.reportProgress(done, ss, r, f, ops) })
	if k.Meta.AwaitOps(ss.Ctx, ops) != nil {
		return false
	}
	if f != nil {
		f.WaitForWrites()
	}
	if r.Kind == rights.Take { // kernels may have fetched attributes while W was still usable
		k.Observers.Invalidate(ss.Ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: r.Ino}}, 0)
	}
	if f == nil {
		return true
	}
	var pause time.Duration
	for {
		err := k.files.Flush(ss.Ctx, f)
		if err == nil {
			return true
		}
		if fabric.CodeOf(err) == fabric.Fenced {
			return true // parked
		}
		k.Log.Warn("flush for a recall failed; will retry", "ino", r.Ino, "err", err)
		if !env.Backoff(ss.Ctx, &pause) {
			return false
		}
	}
}

// reportProgress tells the hub how much of a recalled file is left to flush, until ctx ends. A silent holder would lose
// its session. Kept tells the hub whether the file is still being read here. f may be nil, and ops are the deferred ops to send.
func (k *Keeper) reportProgress(ctx context.Context, ss *meta.Session, r rights.Recall, f *dirty.File, ops oplog.Point) {
	t := time.NewTicker(rights.ReportEvery(ss.Lease))
	defer t.Stop()
	shared := r.Kind == rights.Shared
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		left := k.Meta.BytesBefore(ops)
		if shared && k.Meta.Escalated(ss, r.Ino) {
			k.Observers.Invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: r.Ino}}, 0)
			shared = false
		}
		if f != nil {
			left += f.BytesLeft()
		}
		ack := rights.Ack{Ino: r.Ino, Seq: r.Seq, Left: max(left, 1)}
		if shared || f == nil { // a directory's entries are in use until the ack
			ack.Kept = rights.R
		}
		if ctx.Err() == nil {
			_ = remote.LinkOf(ss).Hub.Ack(ctx, []rights.Ack{ack}) // a lost report is replaced by the next one
		}
	}
}

// PublishForStat implements meta.Handler.
func (k *Keeper) PublishForStat(ss *meta.Session, r rights.Recall, f *dirty.File) {
	if k.Meta.AwaitOps(ss.Ctx, k.Meta.OpsBefore(r.Ino)) != nil {
		return
	}
	var pause time.Duration
	for {
		err := k.files.Flush(ss.Ctx, f)
		if err == nil {
			break
		}
		if fabric.CodeOf(err) == fabric.Fenced || !env.Backoff(ss.Ctx, &pause) {
			return // W or the session is lost
		}
	}
	k.acknowledge(ss, rights.Ack{Ino: r.Ino, Seq: r.Seq, Kept: rights.W | rights.R})
}

// InvalidateAll implements meta.Handler.
func (k *Keeper) InvalidateAll(ss *meta.Session) { k.Observers.InvalidateAll(ss.Ctx) }

// Invalidate implements meta.Handler.
func (k *Keeper) Invalidate(ss *meta.Session, keys []fabric.Key, ack rights.Ack) {
	k.Observers.Invalidate(ss.Ctx, keys, 0)
	k.acknowledge(ss, ack)
}

// Release implements meta.Handler.
func (k *Keeper) Release(ss *meta.Session, back []rights.Grant) {
	if k.Observers.Any() {
		keys := make([]fabric.Key, len(back))
		for i, g := range back {
			keys[i] = fabric.Key{Kind: fabric.KeyPages, Ino: g.Ino}
		}
		k.Observers.Invalidate(ss.Ctx, keys, 0)
	}
	k.Meta.Released(ss, back)
	remote.LinkOf(ss).Hub.Release(ss.Ctx, back) // if this is lost, the hub recalls the rights when it needs them
}
