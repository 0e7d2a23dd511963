// Package orphans frees what a node keeps of files that nobody can read any more: their pins at the hub, and their records in the
// journal. The hub keeps an unlinked inode alive while a session has it open. See "Unlinked open files" in docs/internals/coherence.md.
//
// The invariant: a removed file's records stay until the journal or the hub has the removal.
package orphans

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// Hub is what this package needs of remote.Client.
type Hub interface {
	SessionOf(*meta.Session) *remote.Session
	Send(context.Context, ...namespace.Op) ([]namespace.OpResult, error)
	Submit(context.Context, *remote.Requester, []namespace.Op, func([]namespace.OpResult)) ([]namespace.OpResult, bool, error)
}

// Releaser frees the orphans of one namespace. It has no state of its own.
type Releaser struct {
	*env.Env
	Meta    *meta.Cache
	Journal *journaling.Journal
	Closed  *order.Tracker
	Hub     Hub
	Quota   *quota.Bytes
}

// Release frees an orphan, and unpins it in the background. o may be nil.
func (r *Releaser) Release(o *meta.Orphan) {
	if o == nil {
		return
	}
	r.FreeRemoved(o.Removed)
	r.Go(func() { r.unpin(r.Ctx, o) }) // if this fails, the end of the session frees it
}

// DiscardTmpfile frees a file that was created without a name, now or at its last close.
func (r *Releaser) DiscardTmpfile(ctx context.Context, ino fabric.Ino) error {
	o, err := r.Meta.GiveUpTmpfile(ino)
	if o == nil {
		return err
	}
	r.FreeRemoved(o.Removed)
	return r.unpin(ctx, o)
}

func (r *Releaser) unpin(ctx context.Context, o *meta.Orphan) error {
	defer o.Unpinned()
	_, err := r.Hub.Send(ctx, &namespace.DropHold{Inos: []fabric.Ino{o.Ino}})
	return err
}

// ReportClosed tells the hub in the background that a file is closed. If another node has unlinked it since, the hub has pinned it
// for us and we unpin it. If the call is lost, the pin lasts until the session ends.
func (r *Releaser) ReportClosed(report *meta.CloseReport) {
	ss := r.Hub.SessionOf(report.In)
	if ss == nil {
		report.Sent()
		return
	}
	r.Go(func() {
		ss.Hub.Release(ss.Ctx, []rights.Grant{{Ino: report.Ino, Epoch: ss.Ticket.Epoch}})
		report.Sent()
		now, _ := ss.Hub.Peek(ss.Ctx, []fabric.Ino{report.Ino})
		if len(now) > 0 && now[0].Ino != 0 && now[0].Nlink == 0 {
			r.Release(report.FoundUnlinked())
		}
	})
}

// ReclaimOrphan pins an unlinked file that a client had open at another node. The caller has counted its open.
func (r *Releaser) ReclaimOrphan(ctx context.Context, ino fabric.Ino) error {
	release := func([]namespace.OpResult) { r.Release(r.Meta.ForgetOrphan(ino)) } // if the caller has given up
	res, _, err := r.Hub.Submit(ctx, nil, []namespace.Op{&namespace.ReclaimOrphan{Ino: ino}}, release)
	if err == nil {
		release(res)
	}
	return err
}

// FreeRemoved frees the records of a file that has lost its last name. Until the journal or the hub has the removal, a crash
// would bring the name back, so the records stay for that long.
func (r *Releaser) FreeRemoved(records meta.Removed) {
	if records.File == nil {
		return
	}
	if records.After == nil {
		r.Free(records.Discarded)
		return
	}
	r.Go(func() {
		for pause := time.Duration(0); r.Meta.AwaitJournaled(r.Ctx, records.After) != nil; {
			if !env.Backoff(r.Ctx, &pause) {
				return
			}
		}
		r.Free(records.Discarded)
	})
}

// Free frees the records of discarded writes.
func (r *Releaser) Free(records dirty.Discarded) {
	f := records.File
	r.Closed.Settle(f.Ino, records.Seq)
	r.Journal.Discard(f.Ino, records.Seq, records.Places)
	r.Quota.Settle(f, 0)
}
