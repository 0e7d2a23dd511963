package maintenance

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// pinLife is how long an upload may take until it is published.
const pinLife = 7 * 24 * time.Hour

// releaseStalePins ends the pins that no publish has used, and that their node has not ended. A
// session may last for years. Ending a pin is always safe: the state machine then refuses the publish, and the spoke
// uploads again.
func (c *Collector) releaseStalePins(ctx context.Context) error {
	v, done := c.deps.State.View()
	defer done()
	gen := namespace.GetCollection(v).Gen
	var op namespace.Unpin
	release := func() (err error) {
		if len(op.Refs) > 0 {
			_, err = c.propose(ctx, &op)
		}
		return err
	}
	for session, ref := range namespace.Pins(v) {
		if session != op.Session || len(op.Refs) == c.cfg.Batch {
			if err := release(); err != nil {
				return err
			}
			op = namespace.Unpin{Session: session}
		}
		if c.pinIsStale(v, gen, ref) {
			op.Refs = append(op.Refs, ref)
		}
	}
	return release()
}

// pinIsStale judges a pin by its blob's pack, because a pin has no time. The pack must be old, and nothing in it may have
// been pinned since the collection before gen began.
func (c *Collector) pinIsStale(v kv.View, gen uint64, ref storage.Ref) bool {
	at, ok := namespace.Locate(v, ref)
	if !ok {
		return false
	}
	p, _ := namespace.FindPack(v, at.Key)
	return c.since(p.Since) > max(pinLife, c.cfg.Orphan) && max(p.Gen, p.Touched)+1 < gen
}
