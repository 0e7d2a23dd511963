package writeback

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// This file has what happens when the hub refuses a flush.

// isRefusedFlush reports whether a flush has failed for another reason than an outage, a lost session or a conflict.
func isRefusedFlush(err error) bool {
	return !slices.Contains([]fabric.Code{fabric.OK, fabric.Unavailable, fabric.Unknown, fabric.Canceled, fabric.Fenced}, content.Code(err))
}

// noteOutcome records whether a flush was refused. An outage is no refusal, and neither is the loss of a session.
func (w *Writer) noteOutcome(err error) {
	switch content.Code(err) {
	case fabric.Unavailable, fabric.Unknown, fabric.Canceled:
	default:
		var at *int64
		if err != nil && !env.SessionLost(err) {
			at = new(w.Uploads.Stored())
		}
		w.refusedAt.Store(at)
	}
}

// isRefused reports whether the latest flush was refused, and the hub has accepted no upload since.
func (w *Writer) isRefused() bool {
	at := w.refusedAt.Load()
	return at != nil && *at == w.Uploads.Stored()
}

// checkRefusal handles a refused publish. Fenced need not mean that another node has written the file: this node's own earlier
// publish may have lost its reply, or only names and attributes may have changed. Then it returns oplog.ErrOutdated, so that the
// flush starts over and nothing is parked. All other refusals go to HandleRefusal.
func (w *Writer) checkRefusal(ss *remote.Session, fl *flush, code fabric.Code) error {
	f := fl.File
	if code != fabric.Fenced {
		return w.HandleRefusal(f, code)
	}
	atHub, err := ss.PeekWhole(w.Ctx, f.Ino)
	if fabric.CodeOf(err) == fabric.Denied { // the grant no longer covers the file
		return w.HandleRefusal(f, code)
	}
	if err != nil {
		return &fabric.Error{Op: "publish", Ino: f.Ino, Code: fabric.Unavailable, Err: err}
	}
	if applied := fl.AppliedBefore(&atHub); applied != nil {
		w.finishFlush(applied, atHub.Attr)
		return oplog.ErrOutdated
	}
	adopted := fl.AdoptVersion(&atHub)
	if adopted {
		return oplog.ErrOutdated
	}
	return w.HandleRefusal(f, code)
}

// HandleRefusal handles a publish that the hub will never accept, because the inode is gone (Stale) or another node changed it after
// we lost W (Fenced). The dirty data is parked. It is dropped instead if the file is gone, and either this node has removed and
// closed it or no Sync has acknowledged the data. Any other code leaves the data as it is, and becomes the error.
func (w *Writer) HandleRefusal(f *dirty.File, code fabric.Code) error {
	if code == fabric.Stale { // this node's own rename or removal may be the cause, and its reply may still be on its way
		if err := w.Meta.AwaitRemovals(w.Ctx, f.Ino); err != nil {
			return err
		}
	}
	isUnwanted := f.IsRemoved() && !w.Meta.FileState(f.Ino).IsOpen // this node has removed it
	if code == fabric.Stale && isUnwanted {
		w.DiscardFile(f)
		return nil
	}
	if code == fabric.Stale && !f.HasSyncedData() {
		w.Meta.LoseFile(f.Ino)
		w.DiscardFile(f)
		return nil
	}
	if code == fabric.Fenced || code == fabric.Stale {
		if err := w.Park(w.Ctx, f); err != nil {
			return err
		}
		return fabric.Fenced
	}
	return &fabric.Error{Op: "publish", Ino: f.Ino, Code: code}
}
