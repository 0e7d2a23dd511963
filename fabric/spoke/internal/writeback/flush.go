package writeback

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/storage"
)

// This file has the steps of a flush, in their order: take a snapshot, upload it, publish it, and free its records.

// flushMode says how a flush runs.
type flushMode struct {
	upload.Options
	// freeSlot gives back the flush's place in upload.Slots, so that another background flush can start. It may be called again.
	// It must be called before a wait for deferred ops, which may wait for that other flush.
	freeSlot func()
}

// awaited is the mode of a flush that a caller waits for.
var awaited = flushMode{freeSlot: func() {}}

// grows reports whether the flush takes in what is appended meanwhile.
func (m flushMode) grows() bool { return m.Pace == upload.Alone }

// flush is one attempt to upload and publish a file. Its Version, Op and Seq are those of the dirty.Snapshot in meta.Flush, and
// its Pace is that of the upload.Options in flushMode.
type flush struct {
	flushMode
	*meta.Flush
}

// flushVersion uploads and publishes the file's current content. The caller holds f.Flush.
//
// It starts over with a new snapshot in two cases. A deferred op may follow newer content than the staged publish has, so that the
// two would wait for each other. Or the hub may have refused the publish only because of an earlier change by this node.
func (w *Writer) flushVersion(ctx context.Context, f *dirty.File, mode flushMode) error {
	for {
		err := w.tryFlush(ctx, f, mode)
		if isRefusedFlush(err) && w.Closed.IsClosed(f.Ino) {
			// The writer's later changes wait for this file. They may be the removals that would make room for it.
			w.Meta.LoseFile(f.Ino)
		}
		if !errors.Is(err, oplog.ErrOutdated) {
			return err
		}
	}
}

// tryFlush flushes one snapshot in one session. It parks or discards writes that the hub can never take.
func (w *Writer) tryFlush(ctx context.Context, f *dirty.File, mode flushMode) (err error) {
	ss, err := w.Hub.AwaitSession(ctx)
	if err != nil {
		return err
	}
	w.FinishAppliedFlush(f)
	uploading, endUpload := context.WithCancelCause(ctx)
	defer endUpload(nil)
	begun, verdict := ss.BeginFlush(f, endUpload)
	fl := &flush{mode, begun}
	switch verdict {
	case dirty.NothingToFlush:
		return nil
	case dirty.Undecided:
		return &fabric.Error{Op: "flush", Ino: f.Ino, Code: fabric.Unavailable}
	}
	defer func() { w.noteOutcome(err) }()
	if mode.grows() {
		endGrowth := w.growWithWrites(fl)
		defer endGrowth()
	}
	if verdict == dirty.PublishIfMarked {
		mode.freeSlot()
		hasMarker, err := w.Hub.HasMarker(ctx, f.Ino)
		if err != nil {
			return err
		}
		if !hasMarker {
			return w.checkRefusal(ss, fl, fabric.Fenced)
		}
	}

	res, err := w.uploadAndPublish(uploading, ss, fl)
	mode.freeSlot()
	switch {
	case errors.Is(context.Cause(uploading), dirty.ErrDiscarded): // dirty.File.Discard has called endUpload
		return nil
	case errors.Is(err, storage.ErrChanged): // the imported object has changed, which counts as another writer
		return w.HandleRefusal(f, fabric.Fenced)
	case w.isDamaged(&fl.Version, err):
		w.Log.Error("the journal's disk has damaged unpublished writes", "path", w.Meta.CheckedPath(f.Ino, "", 0, ""), "ino", f.Ino)
		return w.HandleRefusal(f, fabric.Fenced)
	case err == nil && res.Code != fabric.OK:
		return w.checkRefusal(ss, fl, res.Code)
	}
	return err
}

// uploadAndPublish uploads a snapshot and publishes it, again if its root has lost its pin in between. If the hub refuses the
// publish, the reason is in res.Code, and err is nil.
func (w *Writer) uploadAndPublish(ctx context.Context, ss *remote.Session, fl *flush) (res namespace.OpResult, err error) {
	mayUploadBlobs := fl.Version.Size > fabric.MaxInline || fl.grows()
	if mayUploadBlobs {
		end := w.Uploads.UsePins()
		defer func() {
			failed := err != nil || res.Code != fabric.OK
			end(failed)
		}()
	}
	pins := w.Uploads.NewPinRetry()
	for {
		fl.Op.Content, err = w.Uploads.Upload(ctx, &fl.Version, fl.Options)
		if err != nil {
			return res, &fabric.Error{Op: "flush", Ino: fl.File.Ino, Code: content.Code(err), Err: err}
		}
		res, err = w.publish(ctx, ss, fl)
		for err == nil && res.Code == fabric.Unavailable { // another part of its batch has failed
			res, err = w.publish(ctx, ss, fl)
		}
		if err != nil {
			return res, err
		}
		tryAgain := pins.NoteOutcome(fl.Op.Content.Root, res.Code)
		if !tryAgain {
			return res, nil
		}
	}
}

// publish sends a flush's op with or after the deferred ops of its file. Once the op is sent, the call waits for its outcome
// whatever happens to ctx. If the hub accepts the op, the file has its new base before any further deferred op touches it.
func (w *Writer) publish(ctx context.Context, ss *remote.Session, fl *flush) (namespace.OpResult, error) {
	mayLinger := fl.Pace != upload.Awaited && fl.File.Followed() // only deferred ops wait for the file, and more may join their batch
	p := fl.BeginPublish(ctx, !mayLinger)
	defer p.End()
	if p.Staged {
		fl.freeSlot()
		w.awaitStaged(ctx, ss, p)
	} else if p.Err == nil {
		// Deferred ops may have promised the hub this file up to some journal record. The Ordered says how far the publish goes.
		p.Result, p.Err = w.Hub.SendOnPublishSlot(ss, p.Op.Ino, p.Op, &namespace.Ordered{Published: []uint64{p.Seq}})
	}
	isUnanswered := p.Err != nil && p.Sent // the hub may have applied it
	isAccepted := p.Err == nil && p.Result.Code == fabric.OK
	if isUnanswered {
		fl.File.NoteUnanswered(fl.Snapshot)
	} else if isAccepted {
		w.finishFlush(fl.Flush, p.Result.Attr)
	}
	return p.Result, p.Err
}

// awaitStaged waits until changes.Sender.RunBatches has sent a staged publish and has its outcome. Unstage has no effect on a
// publish that has been sent, so the wait may outlast ctx.
func (w *Writer) awaitStaged(ctx context.Context, ss *remote.Session, p *meta.Publish) {
	select {
	case <-p.Done:
	case <-ctx.Done():
		p.Unstage(env.ContextError(ctx))
	case <-ss.Ctx.Done(): // its root is pinned only for that session
		p.Unstage(fabric.Unavailable)
	}
	<-p.Done
}

// finishFlush makes the published content the file's base, and frees its journal records. a is the hub's reply.
func (w *Writer) finishFlush(fl *meta.Flush, a fabric.Attr) {
	f := fl.File
	// After the Published record, a replay begins with the next write of the file, and needs that write's note. So the note goes
	// first, and no new write may come between the two.
	f.Writing.Lock()
	fl.PrepareNextNote(a)
	w.Journal.WriteNote(f)
	// This tells a replay that the records are published. If it is lost, the replay compares the content.
	published := journal.Record{Type: journal.Published, Ino: f.Ino, Base: a.Iver, Seq: fl.Seq}
	_, _, err := w.Journal.Append(published, nil)
	w.Journal.Free(fl.Finish(a)...)
	f.Writing.Unlock()
	if err != nil {
		w.Journal.Append(published, nil) // a full disk may have room now
	}
	w.Quota.Settle(f, a.Used-fl.Version.Base.Used)
}

// FinishAppliedFlush finishes a flush whose reply was lost with its session, if the hub has applied the publish. Otherwise the
// node would take its own content for another node's. The caller holds f.Flush.
func (w *Writer) FinishAppliedFlush(f *dirty.File) {
	if applied, attr := w.Meta.AppliedFlush(f); applied != nil {
		w.finishFlush(applied, attr)
	}
}
