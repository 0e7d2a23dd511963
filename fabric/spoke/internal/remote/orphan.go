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

// ReleaseOrphan unpins an unlinked inode in the background if nobody here has it open.
func (cl *Client) ReleaseOrphan(ino fabric.Ino) {
	if cl.forgetOrphan(ino) {
		cl.Go(func() { cl.unpinOrphan(cl.Ctx, ino) }) // if this fails, the end of the session frees it
	}
}

// DiscardTmpfile frees a file that was created without a name, now or at its last close.
func (cl *Client) DiscardTmpfile(ctx context.Context, ino fabric.Ino) error {
	if !cl.Meta.GiveUpTmpfile(ino) {
		return fabric.Invalid
	}
	if !cl.forgetOrphan(ino) {
		return nil
	}
	return cl.unpinOrphan(ctx, ino)
}

// forgetOrphan reports whether the node no longer needs a pinned orphan. If so, the caller must call unpinOrphan.
func (cl *Client) forgetOrphan(ino fabric.Ino) bool {
	records, ok := cl.Meta.ForgetOrphan(ino)
	cl.FreeRemoved(records)
	return ok
}

func (cl *Client) unpinOrphan(ctx context.Context, ino fabric.Ino) error {
	defer cl.Meta.Unpinned(ino)
	_, err := cl.Send(ctx, &namespace.DropHold{Inos: []fabric.Ino{ino}})
	return err
}

// ReportClosed tells the hub in the background that a file is closed, after an ack reported it open. If another node has unlinked
// it since, the hub has pinned it for us and we unpin it. If the call is lost, the pin lasts until the session ends.
func (cl *Client) ReportClosed(in *meta.Session, ino fabric.Ino) {
	cl.Go(func() {
		ss := cl.SessionOf(in)
		if ss == nil {
			cl.Meta.CloseReported(ino)
			return
		}
		hub := ss.Hub
		hub.Release(ss.Ctx, []rights.Grant{{Ino: ino, Epoch: ss.Ticket.Epoch}})
		cl.Meta.CloseReported(ino)
		if now, _ := hub.Peek(ss.Ctx, []fabric.Ino{ino}); len(now) > 0 && now[0].Ino != 0 && now[0].Nlink == 0 {
			cl.Meta.PinIfClosed(ino)
			cl.ReleaseOrphan(ino)
		}
	})
}

// ReclaimOrphan pins an unlinked file that a client had open at another node. The caller has counted its open.
func (cl *Client) ReclaimOrphan(ctx context.Context, ino fabric.Ino) error {
	release := func([]namespace.OpResult) { cl.ReleaseOrphan(ino) } // if the caller has given up
	res, _, err := cl.Submit(ctx, nil, []namespace.Op{&namespace.ReclaimOrphan{Ino: ino}}, release)
	if err == nil {
		release(res)
	}
	return err
}
