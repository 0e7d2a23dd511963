package hub

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Only the leader refreshes files. It sees every change, because a spoke repeats there each fetch that a follower fails.

// Bounds of the objects that wait for a refresh. The next read reports one that did not fit.
const (
	maxOutdated      = 1024
	maxOutdatedAhead = 16 // for reads that no client waits for
)

// reportOutdated asks for the refresh of an object's file. The fetch must not wait for it: the refresh recalls the file,
// and a kernel holds up the recall until its read has ended.
func (n *Namespace) reportOutdated(id storage.ObjectID, c storage.Class) {
	if !n.Leads() {
		return
	}
	if c != storage.Demand && len(n.outdated) >= maxOutdatedAhead { // the rest of the queue is for reads that clients wait for
		return
	}
	select {
	case n.outdated <- id:
	default:
	}
}

// refresher refreshes the files of outdated objects, for one term.
func (n *Namespace) refresher(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-n.outdated:
			err := n.refresh(ctx, id)
			overtaken := errors.Is(err, fabric.Precondition)
			if err != nil && !overtaken && ctx.Err() == nil {
				n.deps.Slog.Warn("cannot refresh an imported file that has changed at its source", "err", err)
			}
		}
	}
}

// refresh does for the key of one object what a run of its import would do.
func (n *Namespace) refresh(ctx context.Context, id storage.ObjectID) error {
	var old namespace.Object
	var job namespace.Import
	known := false
	n.view(func(v kv.View) {
		old, known = namespace.GetObject(v, id)
		if known {
			job, known = namespace.GetImport(v, old.Import)
		}
	})
	if !known || !old.Root.IsZero() { // it was refreshed or migrated meanwhile
		return nil
	}
	if n.space() == SpaceExhausted {
		return errNoImportSpace
	}
	now, err := n.lookUpKey(ctx, &job, old.Key)
	if err != nil || old.Import.Object(now.Key, now.ETag, now.Size) == id {
		return err
	}
	return n.withSession(ctx, "(refresh)", func(ctx context.Context, s *Session) error {
		op := &namespace.SourcePage{Refresh: id}
		n.view(func(v kv.View) { op.Page = *namespace.PlanRefresh(v, &job, now) })
		return s.commitPage(ctx, &job, op)
	})
}

// lookUpKey returns one key as a listing would show it now.
func (n *Namespace) lookUpKey(ctx context.Context, job *namespace.Import, key string) (namespace.ObjectChange, error) {
	gone := namespace.ObjectChange{Key: key, Gone: true}
	if job.OfDirectory() {
		found, err := n.inspectKey(ctx, job, key)
		if err != nil {
			return gone, err
		}
		return found[0], nil
	}
	src, err := n.deps.Source(job.Bucket)
	if err != nil {
		return gone, err
	}
	// Unlike a HEAD request, a listing tells a missing object from a missing bucket.
	page, _, err := src.List(ctx, job.Prefix+key, "")
	if err != nil || len(page) == 0 || page[0].Key != job.Prefix+key {
		return gone, err
	}
	return changeOf(job, job.ID(), key, &page[0])
}
