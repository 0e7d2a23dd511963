package changes

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/internal/feature"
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

// runEarly tries to send the change's op behind the publishes that it follows. If ok is false, nothing has changed.
func (c *change) runEarly(ctx context.Context, op namespace.Op) (r namespace.OpResult, ok bool, err error) {
	follows := c.publishTinyFiles(ctx)
	if follows == nil || !retry.Sleep(ctx, headStart) {
		return r, false, nil
	}
	if err := c.checkAllowed(ctx); err != nil {
		return r, true, err
	}
	r, err = c.d.Run(ctx, op, c.Who.From, follows)
	return r, r.Code != fabric.Unavailable, err
}

// publishTinyFiles starts the publishes that the change follows, and describes them. It returns nil if the change follows none, or
// anything else.
func (c *change) publishTinyFiles(ctx context.Context) *namespace.Follows {
	d := c.d
	isFar := d.Meta.Contact().RoundTrip >= leastRoundTrip
	files := c.state().Files
	if c.rule.UndoLog != 0 || files == 0 || files > maxFilesInFlight || !isFar || !d.ClusterHas(feature.WriterQueues) {
		return nil
	}
	if d.Meta.FollowsOps(c.Writer, c.victim) {
		return nil
	}
	versions := d.Closed.Pending(c.Writer, c.victim)
	follows := &namespace.Follows{}
	for _, v := range versions {
		f := d.Meta.File(v.Ino)
		if f == nil {
			return nil
		}
		version := f.Content()
		if version.Size > fabric.MaxInline || !version.Base.Root.IsZero() {
			return nil
		}
		data := make([]byte, version.Size)
		if d.files.Content().Read(ctx, &version, data, 0, storage.Demand, nil) != nil {
			return nil
		}
		follows.Files = append(follows.Files, namespace.InlineSum{Ino: v.Ino, Sum: sha256.Sum256(data)})
	}
	d.files.FlushFollowed(d.Meta.Follow(versions))
	return follows
}
