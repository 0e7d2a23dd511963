package hub

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// runUpkeep periodically releases overdue held inodes, takes and drops scheduled snapshots, deletes the records of
// dropped ones and recalls their inodes, and continues counting quotas.
func (n *Namespace) runUpkeep(ctx context.Context) {
	tick := time.NewTicker(n.cfg.Upkeep)
	defer tick.Stop()
	removed := removedSnapshots{}
	holds := holdWatch{}
	overdue := overdueSnapshots{}
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		n.mu.Lock()
		leads := n.term != 0
		n.mu.Unlock()
		if !leads {
			continue
		}
		err := errors.Join(n.correctClock(ctx), n.expireHolds(ctx, &holds), n.applySchedule(ctx), n.expireUndoSnapshots(ctx, &overdue),
			n.recallRemovedSnapshots(ctx, removed), n.sweepSnapshots(ctx), n.trackAccess(ctx, false), n.recountQuotas(ctx))
		if err != nil && ctx.Err() == nil {
			n.deps.Slog.Warn("namespace maintenance failed; will retry", "err", err)
		}
	}
}

// administer commits an operator's op.
func (n *Namespace) administer(ctx context.Context, op namespace.Op) error {
	_, leaderCtx, err := n.leading(ctx)
	if err != nil {
		return err
	}
	res, err := n.propose(leaderCtx, op)
	if err == nil && res[0].Code != fabric.OK {
		err = res[0].Code
	}
	return err
}

// withOwnSession runs f under the hub's own session, which acknowledges every recall at once. Calls are serialized.
func (n *Namespace) withOwnSession(ctx context.Context, f func(ctx context.Context, s *Session) error) (err error) {
	select {
	case n.ownSession <- struct{}{}:
		defer func() { <-n.ownSession }()
	case <-ctx.Done():
		return fabric.Canceled
	}
	return n.withSession(ctx, "(hub)", f)
}

// withSession runs f under a session with a node name that no other caller uses.
func (n *Namespace) withSession(ctx context.Context, node string, f func(ctx context.Context, s *Session) error) error {
	s, _, _, lease, err := n.Open(ctx, node, false, namespace.Ticket{})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { s.ackRecalls(ctx) })
	wg.Go(func() {
		for t := time.NewTicker(lease.Length / 3); ; {
			select {
			case <-t.C:
				s.Renew(ctx, s.term, nil) // a failure shows in the next call
			case <-ctx.Done():
				t.Stop()
				return
			}
		}
	})
	err = f(ctx, s)
	stop()
	wg.Wait()
	return errors.Join(err, s.Close(context.WithoutCancel(ctx)))
}

// ackRecalls acknowledges recalls at once, since the hub's own session caches nothing.
func (s *Session) ackRecalls(ctx context.Context) {
	for m, err := range s.Events(ctx) {
		if err != nil {
			return
		}
		if r, ok := m.(*rights.Recall); ok {
			s.Ack(ctx, []rights.Ack{{Ino: r.Ino, Seq: r.Seq}}) // fails only if the session has ended
		}
	}
}

// commitExclusive commits an op of the hub's own after recalling all rights on the inodes that it changes.
func (s *Session) commitExclusive(ctx context.Context, intents []rights.Intent, op namespace.Op, victims ...unlinked) error {
	n := s.n
	id, err := s.recordIntents(ctx, intents)
	if err != nil {
		return err
	}
	n.mu.Lock()
	leaderCtx := n.leaderCtx
	if s.code != fabric.OK { // the intents may belong to an earlier term
		n.mu.Unlock()
		s.dropIntents(id)
		return s.err()
	}
	for _, v := range victims {
		*v.holders = n.table.Holders(v.ino)
	}
	n.mu.Unlock()
	res, err := n.propose(leaderCtx, op)
	n.mu.Lock()
	if n.term == s.term {
		n.stepLocked(rights.Applied{ID: id})
	}
	n.mu.Unlock()
	if err == nil && res[0].Code != fabric.OK {
		err = res[0].Code
	}
	return err
}
