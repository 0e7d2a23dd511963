package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Under durable=spoke, a change does not wait for the files that it follows. The node promises them to the hub instead. A
// promise and a publish of one file are never in flight together, or the hub could wait for a publish that it already has.

// mayPromiseLocked reports whether no publish of a file and no change of its marker is in flight.
func (df *deferrer) mayPromiseLocked(ino fabric.Ino) bool {
	state := df.markers.byIno[ino].stateIn(df.sess)
	return df.inflight.publishes[ino] == 0 && state != markerRequested && state != markerClearing
}

// promiseLocked returns the promise of an unpublished version. The hub accepts it if it would accept the publish.
func (df *deferrer) promiseLocked(rule *order.Rule, v order.Version) namespace.Promise {
	f := df.followedFileLocked(v.Ino)
	right, _ := df.sess.rights.Right(v.Ino)
	moved := df.baseChangedLocked(f)
	f.mu.Lock()
	defer f.mu.Unlock()
	p := namespace.Promise{Writer: rule.UndoLog, Ino: v.Ino, Seq: v.Seq, Base: f.hubIver, Unheld: right&rights.W == 0, Hold: rule.Hold}
	if moved || f.needsReconcile || f.outlivedLockLocked(df.sess) { // only an earlier marker lets it be published
		p.Base = 0
		p.Unheld = true
	}
	return p
}

func (df *deferrer) beginPromisesLocked(ss *session, promises []namespace.Promise) {
	for _, p := range promises {
		addCount(df.inflight.promises, p.Ino, 1)
		if df.markers.byIno[p.Ino].stateIn(ss) == markerUnknown {
			df.markers.byIno[p.Ino] = &dirtyMarker{
				session: ss, state: markerRequested, hold: p.Hold, lastUsed: df.deps.Boot(), replaying: df.unloaded[p.Ino] != nil,
			}
		}
	}
}

func (df *deferrer) finishPromisesLocked(ss *session, promises []namespace.Promise, accepted bool) {
	for _, p := range promises {
		addCount(df.inflight.promises, p.Ino, -1)
		df.markers.noteSetLocked(ss, p.Ino, accepted)
	}
	df.broadcastLocked()
	df.deferred.wake()
}

// promiseOrPublish returns once the hub has the versions that a rule follows, or promises of them.
func (s *Spoke) promiseOrPublish(ctx context.Context, rule order.Rule) error {
	for some := range slices.Chunk(rule.Follows, maxPromises) {
		accepted, err := s.deferrer.sendPromises(ctx, &rule, some)
		if err == nil && !accepted {
			err = s.awaitPublished(ctx, some)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendPromises promises those of the versions that are not published yet.
func (df *deferrer) sendPromises(ctx context.Context, rule *order.Rule, versions []order.Version) (accepted bool, err error) {
	df.mu.Lock()
	defer df.mu.Unlock()
	ready := func() bool {
		return !df.sess.lost && !slices.ContainsFunc(versions, func(v order.Version) bool {
			df.deferred.expedite(df.deferred.lastOf[v.Ino])
			return df.deferred.lastOf[v.Ino] != 0 || !df.mayPromiseLocked(v.Ino)
		})
	}
	if err := df.awaitLocked(ctx, ready); err != nil {
		return false, err
	}
	op := &namespace.Ordered{}
	for _, v := range versions {
		if df.followedFileLocked(v.Ino).lacks(v) {
			op.Promises = append(op.Promises, df.promiseLocked(rule, v))
		}
	}
	if len(op.Promises) == 0 {
		return true, nil
	}
	ss := df.sess
	df.beginPromisesLocked(ss, op.Promises)
	var answered, ok bool
	df.workers.Go(func() {
		res, err := df.commands.sendOnPublishSlot(ss, op.Promises[0].Ino, op)
		df.mu.Lock()
		defer df.mu.Unlock()
		answered = true
		ok = err == nil && res.Code == fabric.OK
		df.finishPromisesLocked(ss, op.Promises, ok)
	})
	err = df.awaitLocked(ctx, func() bool { return answered })
	return ok, err
}
