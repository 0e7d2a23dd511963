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

// quantum is this node's turn at writing a file. Spoke.mu guards it.
type quantum struct {
	waiting int            // writers who have asked for W
	asked   fabric.Instant // by the first of them
	until   fabric.Instant // its end
	idle    time.Duration  // a pause that ends it early
}

// acquireW asks for W on behalf of a writer.
func (s *Spoke) acquireW(ctx context.Context, ino fabric.Ino) (namespace.Inode, error) {
	s.mu.Lock()
	q := &s.get(ino).quantum
	if q.waiting++; q.waiting == 1 {
		q.asked = s.deps.Boot()
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		q.waiting--
	}()
	return s.acquire(ctx, rights.Want{Ino: ino, Right: rights.W, Wait: true})
}

// beginQuantum sees a grant accepted. mu is held.
func (s *Spoke) beginQuantum(g rights.Grant) {
	if n := s.inodes[g.Ino]; n != nil && g.Right&rights.W != 0 && n.quantum.waiting > 0 {
		now := s.deps.Boot()
		length, idle := rights.Quantum(now.Sub(n.quantum.asked), s.cfg.Quantum)
		n.quantum.until, n.quantum.idle = now.Add(length), idle
	}
}

// recalled takes a recall from the hub's stream, at once or after the writers here have had their turn.
func (s *Spoke) recalled(ss *session, r rights.Recall) {
	s.mu.Lock()
	n := s.inodes[r.Ino]
	s.mu.Unlock()
	if n == nil || s.cfg.Quantum < 0 {
		s.recall(ss, r)
		return
	}
	if !s.overtook(ss, n, r) {
		if _, ok := s.inQuantum(ss, n); !ok || r.Kind == rights.RecallPublish {
			s.recall(ss, r)
			return
		}
	}
	s.done.Go(func() {
		ctx, cancel := context.WithTimeout(ss.ctx, s.cfg.Quantum)
		defer cancel()
		if s.awaitQuantum(ctx, ss, n, r); ss.ctx.Err() == nil {
			s.recall(ss, r)
		}
	})
}

// awaitQuantum returns when the turn is over, or ctx. A recall that leaves W waits for the first write alone.
func (s *Spoke) awaitQuantum(ctx context.Context, ss *session, n *inode, r rights.Recall) {
	for s.overtook(ss, n, r) {
		if pauseFor(ctx, time.Millisecond) != nil {
			return
		}
	}
	now, ok := s.inQuantum(ss, n)
	for ok && pauseFor(ctx, now.idle) == nil && r.Kind != rights.RecallPublish {
		before := now
		if now, ok = s.inQuantum(ss, n); now == before && !now.flushing {
			return
		}
	}
}

// overtook says whether a recall has come before the grant that a writer waits for. That is the rule where
// another waits too, and the grant would be discarded unused (A15).
func (s *Spoke) overtook(ss *session, n *inode, r rights.Recall) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return n.quantum.waiting > 0 && ss.held.Overtakes(r)
}

// activity differs from the one before if the file was written or published in between.
type activity struct {
	seq, iver uint64
	flushing  bool          // a writer who syncs is not idle meanwhile
	idle      time.Duration // when to look again
}

// inQuantum says whether it is this node's turn. Much data ends it, since the next has to wait for the flush.
func (s *Spoke) inQuantum(ss *session, n *inode) (a activity, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.deps.Boot()
	if now >= n.quantum.until || !ss.held.Valid(now, n.ino, rights.W) || ss.held.Recalled(n.ino) {
		return a, false
	}
	f := n.file
	if f == nil {
		return activity{idle: n.quantum.idle}, true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return activity{f.seq, f.iver, f.out != nil, n.quantum.idle}, f.written() < int64(s.cfg.UploadBatch)
}
