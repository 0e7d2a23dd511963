package remote

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// The hub keeps an unlinked inode alive while a session has it open. This file tells the hub when this node no longer
// needs one. See "Unlinked open files" in docs/design/coherence.md.

// Release frees an orphan, and unpins it in the background. o may be nil.
func (cl *Client) Release(o *meta.Orphan) {
	if o == nil {
		return
	}
	cl.FreeRemoved(o.Removed)
	cl.Go(func() { cl.unpin(cl.Ctx, o) }) // if this fails, the end of the session frees it
}

// DiscardTmpfile frees a file that was created without a name, now or at its last close.
func (cl *Client) DiscardTmpfile(ctx context.Context, ino fabric.Ino) error {
	o, err := cl.Meta.GiveUpTmpfile(ino)
	if o == nil {
		return err
	}
	cl.FreeRemoved(o.Removed)
	return cl.unpin(ctx, o)
}

func (cl *Client) unpin(ctx context.Context, o *meta.Orphan) error {
	defer o.Unpinned()
	_, err := cl.Send(ctx, &namespace.DropHold{Inos: []fabric.Ino{o.Ino}})
	return err
}

// ReportClosed tells the hub in the background that a file is closed. If another node has unlinked it since, the hub has pinned it
// for us and we unpin it. If the call is lost, the pin lasts until the session ends.
func (cl *Client) ReportClosed(report *meta.CloseReport) {
	ss := cl.SessionOf(report.In)
	if ss == nil {
		report.Sent()
		return
	}
	cl.Go(func() {
		ss.Hub.Release(ss.Ctx, []rights.Grant{{Ino: report.Ino, Epoch: ss.Ticket.Epoch}})
		report.Sent()
		now, _ := ss.Hub.Peek(ss.Ctx, []fabric.Ino{report.Ino})
		if len(now) > 0 && now[0].Ino != 0 && now[0].Nlink == 0 {
			cl.Release(report.FoundUnlinked())
		}
	})
}

// ReclaimOrphan pins an unlinked file that a client had open at another node. The caller has counted its open.
func (cl *Client) ReclaimOrphan(ctx context.Context, ino fabric.Ino) error {
	release := func([]namespace.OpResult) { cl.Release(cl.Meta.ForgetOrphan(ino)) } // if the caller has given up
	res, _, err := cl.Submit(ctx, nil, []namespace.Op{&namespace.ReclaimOrphan{Ino: ino}}, release)
	if err == nil {
		release(res)
	}
	return err
}
