package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Under durable=spoke, a change does not wait for the files that it follows. The node promises them to the hub instead. A
// promise and a publish of one file are never in flight together, or the hub could wait for a publish that it already has.

// mayPromiseLocked reports whether no publish of a file and no change of its marker is in flight.
func (c *Cache) mayPromiseLocked(ino fabric.Ino) bool {
	return c.inflight.publishes[ino] == 0 && !c.markers.IsChanging(&c.sess.markers, ino)
}

func (c *Cache) promiseLocked(rule *order.Rule, v order.Version) namespace.Promise {
	f := c.followedFileLocked(v.Ino)
	return f.Promise(rule, v, c.standingLocked(c.sess, f))
}

func (c *Cache) beginPromisesLocked(ss *Session, promises []namespace.Promise) {
	for _, p := range promises {
		c.inflight.promises.Add(p.Ino, 1)
		c.markers.BeginPromise(&ss.markers, p.Ino, p.Hold, c.env.Now(), c.unloaded[p.Ino] != nil)
	}
}

func (c *Cache) finishPromisesLocked(ss *Session, promises []namespace.Promise, accepted bool) {
	for _, p := range promises {
		c.inflight.promises.Add(p.Ino, -1)
		c.markers.FinishPromise(&ss.markers, p.Ino, accepted)
	}
	c.mu.Broadcast()
	c.ops.Wake()
}

// BeginPromises waits until some versions may be promised, and returns the promises of those that are not published yet. If there
// are any, the caller must send them in ss, and call FinishPromises.
func (c *Cache) BeginPromises(ctx context.Context, rule *order.Rule, versions []order.Version) (*Session, []namespace.Promise, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready := func() bool {
		return !c.sess.Lost() && !slices.ContainsFunc(versions, func(v order.Version) bool {
			c.ops.Expedite(c.opsOfLocked(v.Ino))
			return c.ops.LastOf(v.Ino) != 0 || !c.mayPromiseLocked(v.Ino)
		})
	}
	if err := c.mu.Await(ctx, c.env, ready); err != nil {
		return nil, nil, err
	}
	var promises []namespace.Promise
	for _, v := range versions {
		if c.followedFileLocked(v.Ino).Lacks(v) {
			promises = append(promises, c.promiseLocked(rule, v))
		}
	}
	c.beginPromisesLocked(c.sess, promises)
	return c.sess, promises, nil
}

// FinishPromises records the hub's answer.
func (c *Cache) FinishPromises(ss *Session, promises []namespace.Promise, accepted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finishPromisesLocked(ss, promises, accepted)
}
