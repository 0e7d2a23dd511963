package spoke

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Sites that write one file at once take turns: who has waited for W keeps it for a while, as long as it is
// writing (A24, decision 0031). The recall is only handled late, as if the link had been slow, so nothing
// that is promised depends on this file.

// minHold is this node's turn at writing a file. Spoke.mu guards it.
type minHold struct {
	waiting int            // writers who have asked for W
	asked   fabric.Instant // by the first of them
	until   fabric.Instant // its end
	idle    time.Duration  // a pause that ends it early
}

// acquireWrite asks for W on behalf of a writer.
func (s *Spoke) acquireWrite(ctx context.Context, ino fabric.Ino) (namespace.Inode, error) {
	s.mu.Lock()
	q := &s.meta.inode(ino).minHold
	if q.waiting++; q.waiting == 1 {
		q.asked = s.deps.Boot()
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		q.waiting--
		s.broadcastLocked()
	}()
	return s.strict().acquire(ctx, rights.Want{Ino: ino, Right: rights.W, Wait: true})
}

// beginMinHoldLocked sees a grant accepted. mu is held.
func (s *Spoke) beginMinHoldLocked(g rights.Grant) {
	n := s.meta.inodes[g.Ino]
	if n == nil || n.minHold.waiting == 0 {
		return
	}
	s.broadcastLocked() // a recall may be waiting for this grant
	if g.Right&rights.W != 0 {
		now := s.deps.Boot()
		length, idle := rights.Quantum(now.Sub(n.minHold.asked), s.cfg.Quantum)
		n.minHold.until, n.minHold.idle = now.Add(length), idle
	}
}

// handleRecall takes a recall from the hub's stream, at once or after the writers here have had their turn.
func (s *Spoke) handleRecall(ss *session, r rights.Recall) {
	s.mu.Lock()
	n := s.meta.inodes[r.Ino]
	overtook := n != nil && recallOvertookGrant(ss, n, r)
	s.mu.Unlock()
	if n == nil || s.cfg.Quantum < 0 {
		s.startRecall(ss, r)
		return
	}
	if !overtook {
		if _, ok := s.inMinHold(ss, n); !ok || r.Kind == rights.RecallPublish {
			s.startRecall(ss, r)
			return
		}
	}
	s.workers.Go(func() {
		ctx, cancel := context.WithTimeout(ss.ctx, s.cfg.Quantum)
		defer cancel()
		if s.awaitMinHold(ctx, ss, n, r); ss.ctx.Err() == nil {
			s.startRecall(ss, r)
		}
	})
}

// awaitMinHold returns when the turn is over, or ctx. A recall that leaves W waits for the first write alone.
func (s *Spoke) awaitMinHold(ctx context.Context, ss *session, n *inode, r rights.Recall) {
	s.mu.Lock()
	err := s.awaitLocked(ctx, func() bool { return !recallOvertookGrant(ss, n, r) })
	s.mu.Unlock()
	if err != nil {
		return
	}
	now, ok := s.inMinHold(ss, n)
	for ok && sleep(ctx, now.idle) == nil && r.Kind != rights.RecallPublish {
		before := now
		if now, ok = s.inMinHold(ss, n); now == before && !now.flushing {
			return
		}
	}
}

// recallOvertookGrant says whether a recall has come before the grant that a writer waits for. That is the rule where
// another waits too, and the grant would be discarded unused (A15).
func recallOvertookGrant(ss *session, n *inode, r rights.Recall) bool {
	return n.minHold.waiting > 0 && ss.rights.Overtakes(r)
}

// writeActivity differs from the one before if the file was written or published in between.
type writeActivity struct {
	seq, iver uint64
	flushing  bool          // a writer who syncs is not idle meanwhile
	idle      time.Duration // when to look again
}

// inMinHold says whether it is this node's turn. Much data ends it, since the next has to wait for the flush.
func (s *Spoke) inMinHold(ss *session, n *inode) (a writeActivity, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.deps.Boot()
	if now >= n.minHold.until || !ss.rights.Valid(now, n.ino, rights.W) || ss.rights.Recalled(n.ino) {
		return a, false
	}
	f := n.file
	if f == nil {
		return writeActivity{idle: n.minHold.idle}, true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return writeActivity{f.seq, f.iver, f.publishing != nil, n.minHold.idle}, f.written() < int64(s.cfg.UploadBatch)
}
