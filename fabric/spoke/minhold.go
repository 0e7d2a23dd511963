package spoke

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A node that had to wait for W keeps it for a minimum time as long as it is writing, so that sites that write one file
// or directory all make progress. The recall is merely handled late, as if the link were slow, so no guarantee depends on it.

// minHold is the time for which this node keeps W on an inode against a recall. Spoke.mu guards it.
type minHold struct {
	waiting int            // writers that have requested W
	asked   fabric.Instant // when the first of them did
	until   fabric.Instant // the end of the hold
	idle    time.Duration  // a pause that ends it early
}

// acquireWrite asks for W on behalf of a writer.
func (s *Spoke) acquireWrite(ctx context.Context, ino fabric.Ino) (namespace.Inode, error) {
	return s.acquireAndHold(ctx, ino, rights.W)
}

// acquireAndHold asks for rights that include W.
func (s *Spoke) acquireAndHold(ctx context.Context, ino fabric.Ino, right rights.Right) (namespace.Inode, error) {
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
	return s.strict().acquire(ctx, rights.Want{Ino: ino, Right: right, Wait: true})
}

// beginMinHoldLocked starts the hold if a grant brings W to waiting writers.
func (s *coherentState) beginMinHoldLocked(g rights.Grant) {
	n := s.meta.inodes[g.Ino]
	if n == nil || n.minHold.waiting == 0 {
		return
	}
	s.broadcastLocked() // a recall may be waiting for this grant
	if g.Right&rights.W != 0 {
		n.minHold.begin(n.minHold.asked, s.deps.Boot(), s.cfg.Quantum)
	}
}

// begin starts the hold of writers that have waited since asked.
func (h *minHold) begin(asked, now fabric.Instant, most time.Duration) {
	length, idle := rights.MinHold(now.Sub(asked), most)
	h.until, h.idle = now.Add(length), idle
}

// handleRecall starts a recall, at once or at the end of the minimum hold time.
func (rc *recaller) handleRecall(ss *session, r rights.Recall) {
	if r.Kind == rights.RecallReport {
		if rc.report(ss, r) {
			return
		}
		r.Kind = rights.RecallPublish
	}
	rc.mu.Lock()
	n := rc.meta.inodes[r.Ino]
	overtook := n != nil && recallOvertookGrant(ss, n, r)
	if n != nil && n.state.Type == fabric.TypeDir && r.Kind == rights.RecallPublish {
		r.Kind = rights.Shared // as in startRecall, so it must wait for the hold
	}
	rc.mu.Unlock()
	if n == nil || rc.cfg.Quantum < 0 {
		rc.startRecall(ss, r)
		return
	}
	if !overtook {
		if _, ok := rc.inMinHold(ss, n); !ok || r.Kind == rights.RecallPublish {
			rc.startRecall(ss, r)
			return
		}
	}
	rc.workers.Go(func() {
		ctx, cancel := context.WithTimeout(ss.ctx, rc.cfg.Quantum)
		defer cancel()
		if rc.awaitMinHold(ctx, ss, n, r); ss.ctx.Err() == nil {
			rc.startRecall(ss, r)
		}
	})
}

// awaitMinHold waits until the hold or ctx ends. A publish recall leaves W in place, so it waits only for the first
// write.
func (rc *recaller) awaitMinHold(ctx context.Context, ss *session, n *inode, r rights.Recall) {
	rc.mu.Lock()
	err := rc.awaitLocked(ctx, func() bool { return !recallOvertookGrant(ss, n, r) })
	rc.mu.Unlock()
	if err != nil {
		return
	}
	now, ok := rc.inMinHold(ss, n)
	for ok && sleep(ctx, now.idle) == nil && r.Kind != rights.RecallPublish {
		before := now
		if now, ok = rc.inMinHold(ss, n); now == before && !now.flushing {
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
func (rc *recaller) inMinHold(ss *session, n *inode) (a writeActivity, ok bool) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	now := rc.deps.Boot()
	preparing := n.creates.acquiring && n.minHold.idle > 0 // W on a directory is of no use before its next cookie is here
	if now >= n.minHold.until && !preparing || !ss.rights.Valid(now, n.ino, rights.W) || ss.rights.Recalled(n.ino) {
		return a, false
	}
	f := n.file
	if f == nil {
		return writeActivity{iver: n.state.Iver, flushing: preparing, idle: n.minHold.idle}, true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return writeActivity{f.seq, f.iver, f.publishing != nil, n.minHold.idle}, f.written() < int64(rc.cfg.UploadBatch)
}
