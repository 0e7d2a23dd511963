package recovery

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// ResumeFiles resumes the files that were dirty when a session was lost.
func (rv *Recoverer) ResumeFiles(ctx context.Context) {
	for _, f := range rv.Meta.DirtyFiles() {
		switch f.Recovery() {
		case dirty.Replaying, dirty.Abandoned: // a replay decides
		case dirty.Restored:
			rv.reconcileAfterRestore(ctx, f)
		default:
			rv.reacquireWrite(ctx, f)
		}
	}
}

// reacquireWrite reacquires W on a file that was dirty when the session was lost, and parks the dirty data if another
// site has changed the file.
//
// Once we hold W, writes and flushes are blocked until that check is done. Otherwise the hub would accept a publish
// without comparing base versions, and a new write could be parked with the old data. They must not be blocked any
// earlier: a writer may already hold W, and a recall of it waits for that writer and its flush.
func (rv *Recoverer) reacquireWrite(ctx context.Context, f *dirty.File) {
	_, err := rv.Hub.Resolver().Acquire(ctx, rights.Want{Ino: f.Ino, Right: rights.W, Wait: true})
	f.Flush.Lock()
	defer f.Flush.Unlock()
	parking := rv.Meta.BeginParking(f)
	defer parking.End()
	f.WaitForWrites()
	rv.Files.FinishAppliedFlush(f)
	switch {
	case f.Clean():
	case fabric.CodeOf(err) == fabric.Stale:
		rv.Files.HandleRefusal(f, fabric.Stale)
	case err != nil && fabric.CodeOf(err) != fabric.Held: // after Held, the publish is refused and parks the data
		rv.Log.Error("cannot publish dirty data of a lost session yet", "ino", f.Ino, "err", err)
	case parking.IsNeeded():
		if err := rv.Files.Park(ctx, f); err != nil {
			rv.Log.Error("cannot park dirty data of a lost session", "ino", f.Ino, "err", err)
		}
	default:
		f.Hurry()
		rv.Files.Wake()
	}
}

// reconcileAfterRestore publishes a dirty file if the hub still has the content that it was written over, and parks it
// otherwise. It retries until ctx ends, because nobody else has this data.
func (rv *Recoverer) reconcileAfterRestore(ctx context.Context, f *dirty.File) {
	var pause time.Duration
	for {
		err := rv.reconcileFile(ctx, f)
		if err == nil {
			return
		}
		if !env.Backoff(ctx, &pause) {
			return
		}
		rv.Log.Error("cannot save dirty data from before the hub restore; will retry", "ino", f.Ino, "err", err)
	}
}

func (rv *Recoverer) reconcileFile(ctx context.Context, f *dirty.File) error {
	_, err := rv.Hub.Resolver().Acquire(ctx, rights.Want{Ino: f.Ino, Right: rights.W, Wait: true})
	if code := fabric.CodeOf(err); err != nil && code != fabric.Stale && code != fabric.Held {
		return err
	}
	f.Flush.Lock()
	defer f.Flush.Unlock()
	if f.Clean() || f.Recovery() != dirty.Restored { // the recovery of another session has decided
		return nil
	}
	now := rv.Meta.FileState(f.Ino)
	if err != nil || !now.IsCurrent {
		return rv.Files.Park(ctx, f)
	}
	applies := f.Reconcile(rv.Hasher, &now.AtHub)
	if !applies {
		return rv.Files.Park(ctx, f)
	}
	rv.confirmBase(f)
	rv.Files.Wake()
	return nil
}
