package changes

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// A change that follows only a few tiny files need not wait for the replies to their publishes. It leaves right behind them, and
// the hub applies it only if their content has arrived.

const (
	maxFilesInFlight = 4
	// headStart lets the publishes leave first. It pays only if a round trip takes much longer.
	headStart      = time.Millisecond
	leastRoundTrip = 10 * headStart
)

// sendEarly tries to send a change's op behind the publishes that it follows. Unless it is done, nothing has changed.
func (d *Sender) sendEarly(ctx context.Context, change *meta.Change) (r namespace.OpResult, done bool, err error) {
	follows := d.publishTinyFiles(ctx, &change.Turn)
	if follows == nil {
		return r, false, nil
	}
	if !retry.Sleep(ctx, headStart) {
		return r, true, env.ContextError(ctx)
	}
	if err := d.admit(ctx, &change.Turn); err != nil {
		return r, true, err
	}
	r, err = d.RunAfterOtherNodes(ctx, change.Caller, change.Op, follows)
	overtookFiles := r.Code == fabric.Unavailable
	return r, !overtookFiles, err
}

// publishTinyFiles starts the publishes that a call follows, and describes them. It returns nil if the call follows none, or
// anything else.
func (d *Sender) publishTinyFiles(ctx context.Context, t *meta.Turn) *namespace.Follows {
	waitsForPublishes := t.InOrder && t.Rule.UndoLog == 0
	if !waitsForPublishes {
		return nil
	}
	versions := t.Files()
	followsFew := len(versions) > 0 && len(versions) <= maxFilesInFlight
	if !followsFew || d.Meta.Contact().RoundTrip < leastRoundTrip {
		return nil
	}
	ops := t.HurryOps()
	if ops != nil { // a Follows can name only files, so the call must wait for its writer's deferred ops
		return nil
	}
	follows := &namespace.Follows{}
	for _, v := range versions {
		f := d.Meta.File(v.Ino)
		if f == nil {
			return nil
		}
		version := f.Content()
		isTinyAndLocal := version.Size <= fabric.MaxInline && version.Base.Root.IsZero() // a base with a root may need a fetch
		if !isTinyAndLocal {
			return nil
		}
		data := make([]byte, version.Size)
		if err := d.Content.Read(ctx, &version, data, 0, storage.Demand, nil); err != nil {
			return nil
		}
		follows.Files = append(follows.Files, namespace.InlineSum{Ino: v.Ino, Sum: sha256.Sum256(data)})
	}
	files := d.Meta.Follow(versions)
	d.Files.FlushFollowed(files)
	return follows
}
