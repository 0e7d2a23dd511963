package spoke

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A node that had to wait for W keeps it for a minimum time as long as it is writing, so that sites that write one file
// all make progress. The recall is merely handled late, as if the link were slow, so no guarantee depends on this file.

// minHold is the time for which this node keeps W on a file against a recall. Spoke.mu guards it.
type minHold struct {
	waiting int            // writers that have requested W
	asked   fabric.Instant // when the first of them did
	until   fabric.Instant // the end of the hold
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

// beginMinHoldLocked starts the hold if a grant brings W to waiting writers.
func (s *Spoke) beginMinHoldLocked(g rights.Grant) {
	n := s.meta.inodes[g.Ino]
	if n == nil || n.minHold.waiting == 0 {
		return
	}
	s.broadcastLocked() // a recall may be waiting for this grant
	if g.Right&rights.W != 0 {
		now := s.deps.Boot()
		length, idle := rights.MinHold(now.Sub(n.minHold.asked), s.cfg.Quantum)
		n.minHold.until, n.minHold.idle = now.Add(length), idle
	}
}

// handleRecall starts a recall, at once or at the end of the minimum hold time.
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

// awaitMinHold waits until the hold or ctx ends. A publish recall leaves W in place, so it waits only for the first
// write.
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

// recallOvertookGrant reports whether a recall has arrived before the grant that a writer waits for. That is normal
// when another node waits too, and handling the recall now would discard the grant unused. The caller holds Spoke.mu.
func recallOvertookGrant(ss *session, n *inode, r rights.Recall) bool {
	return n.minHold.waiting > 0 && ss.rights.Overtakes(r)
}

// writeActivity is a snapshot that changes whenever the file is written or published.
type writeActivity struct {
	seq, iver uint64
	flushing  bool          // a writer that waits in fsync is not idle
	idle      time.Duration // when to check again
}

// inMinHold reports whether the hold still lasts. A lot of dirty data ends it early, because the next writer must wait
// for the flush.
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
