package writeback

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// A refusal can be the node's own doing, and must then cost nobody anything.

// checkRefusal is HandleRefusal once the node has ruled out its own changes whose replies it lacks. It returns
// oplog.ErrOutdated if the flush must start over.
func (w *Writer) checkRefusal(ss *remote.Session, fl *flush, code fabric.Code) error {
	f := fl.File
	if code != fabric.Fenced {
		return w.HandleRefusal(f, code)
	}
	there, err := ss.PeekWhole(w.Ctx, f.Ino)
	if fabric.CodeOf(err) == fabric.Denied { // the grant no longer covers the file
		return w.HandleRefusal(f, code)
	}
	if err != nil {
		return &fabric.Error{Op: "publish", Ino: f.Ino, Code: fabric.Unavailable, Err: err}
	}
	if applied := fl.AppliedBefore(&there); applied != nil {
		w.finishFlush(applied, there.Attr)
		return oplog.ErrOutdated
	}
	adopted := fl.AdoptVersion(&there)
	if adopted {
		return oplog.ErrOutdated
	}
	return w.HandleRefusal(f, code)
}

// HandleRefusal handles a publish that the hub will never accept, because the inode is gone (Stale) or another node changed it after
// we lost W (Fenced). The dirty data is parked. It is dropped instead if the file is gone, and either this node has removed and
// closed it or no Sync has acknowledged the data. Any other code leaves the data as it is, and becomes the error.
func (w *Writer) HandleRefusal(f *dirty.File, code fabric.Code) error {
	if code == fabric.Stale { // the answer may have overtaken that to the node's own rename or removal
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
