package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// BeginPromises waits until some versions may be promised, and returns the promises of those that are not published yet. If there
// are any, the caller must send them in ss, and call FinishPromises.
func (c *Cache) BeginPromises(ctx context.Context, rule *order.Rule, versions []order.Version) (*Session, []namespace.Promise, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready := func() bool {
		return !c.sess.Lost() && !slices.ContainsFunc(versions, func(v order.Version) bool {
			c.ops.Expedite(c.opsOfLocked(v.Ino))
			return c.ops.LastOf(v.Ino) != 0 || !c.files.MayPromise(v.Ino)
		})
	}
	if err := c.mu.Await(ctx, c.env, ready); err != nil {
		return nil, nil, err
	}
	return c.sess, c.files.Promise(rule, versions), nil
}

// FinishPromises records the hub's answer.
func (c *Cache) FinishPromises(ss *Session, promises []namespace.Promise, accepted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.FinishPromises(ss.state, promises, accepted)
	c.mu.Broadcast()
}
