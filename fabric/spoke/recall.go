package spoke

import (
	"context"
	"sort"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// runEvents reads the hub's messages for a session, again after each break: recalls not answered
// come again then.
func (s *Spoke) runEvents(ss *session) {
	var pause time.Duration
	donations := make(chan struct{}, maxBlobUploads)
	for ss.ctx.Err() == nil {
		s.reportAllWaiters() // the hub may have a new leader
		for m, err := range ss.link.Hub.Events(ss.ctx) {
			if err != nil {
				break
			}
			pause = 0
			switch m := m.(type) {
			case *rights.Recall:
				s.handleRecall(ss, *m)
			case *rights.Invalidation:
				s.step(ss, rights.Invalidated{Invalidation: *m})
			case *rights.Push:
				s.step(ss, rights.Pushed{Push: *m})
			case *rights.Plea:
				s.handleBlobRequest(ss, m, donations)
			case *rights.Turn:
				s.handleLockAvailable(m.Ino, m.Kind, m.Owner)
			}
		}
		if !backoff(ss.ctx, &pause) {
			return
		}
	}
}

// startRecall begins to give a right back. It never waits: what takes time has its own goroutine, of
// which there is at most one per recall, and the hub bounds those.
func (s *Spoke) startRecall(ss *session, r rights.Recall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.meta.inodes[r.Ino]; r.Kind == rights.RecallPublish && (n == nil || n.file == nil || n.opens == 0 && n.file.clean()) {
		r.Kind = rights.Shared // nobody writes here: who asks may know it from now on
	}
	s.startGivesLocked(ss, s.stepLocked(ss, rights.Recalled{Recall: r}))
}

// startGivesLocked begins what a step asks to give back. What R and D protected is not used from here on.
// mu is held.
func (s *Spoke) startGivesLocked(ss *session, out []rights.HeldEffect) {
	for _, e := range out {
		give, ok := e.(rights.Give)
		if !ok {
			continue
		}
		r := give.Recall
		if r.Kind == rights.RecallPublish && give.Had&rights.W != 0 {
			f := s.meta.inodes[r.Ino].file
			s.workers.Go(func() { s.publishForStat(ss, r, f) })
			continue
		}
		if n := s.meta.inodes[r.Ino]; n != nil {
			n.private, n.creates.activeUntil = false, 0
			if give.Had&rights.W != 0 {
				n.creates.contendedUntil = s.deps.Boot().Add(s.cfg.Shared)
			}
		}
		if give.Had&rights.W == 0 && !ss.grantedWriteSinceLocked(r) {
			if n := s.meta.inodes[r.Ino]; n != nil {
				n.readableUntilAck = n.stateValid && give.Had&rights.R != 0 || n.readableUntilAck // two recalls may overlap
				n.stateValid = false
			}
			if r.Kind == rights.Take || give.Had&rights.D == 0 {
				delete(s.meta.dirs, r.Ino)
			}
		}
		s.workers.Go(func() { s.giveBack(ss, give) })
	}
}

// grantedWriteSinceLocked says whether W was granted after what a recall asks back. What came with it must stay known: its
// readers could not ask the hub again while it is asked back in turn (A14). Spoke.mu is held.
func (ss *session) grantedWriteSinceLocked(r rights.Recall) bool {
	right, seq := ss.rights.Right(r.Ino)
	return right&rights.W != 0 && seq > r.Seq && !ss.rights.Recalled(r.Ino)
}

// publishForStat publishes a file that is being written here, for somebody who wants its attributes. W stays
// (A11).
func (s *Spoke) publishForStat(ss *session, r rights.Recall, f *file) {
	if s.drain(ss.ctx) != nil {
		return
	}
	var pause time.Duration
	for {
		err := s.flushFile(ss.ctx, f)
		if err == nil {
			break
		}
		if fabric.CodeOf(err) == fabric.Fenced || !backoff(ss.ctx, &pause) {
			return // W is lost, or the session
		}
	}
	s.acknowledge(ss, rights.Ack{Ino: r.Ino, Seq: r.Seq, Kept: rights.W | rights.R})
}

// acknowledge sends an Ack until it is taken; false if the session ends before.
func (s *Spoke) acknowledge(ss *session, a rights.Ack) bool {
	var pause time.Duration
	for ss.link.Hub.Ack(ss.ctx, []rights.Ack{a}) != nil {
		if !backoff(ss.ctx, &pause) {
			return false
		}
	}
	return true
}

// giveBack carries out a recall in the order of A14: observers first, with W still usable so that
// kernels can write back; then stop, flush, acknowledge.
func (s *Spoke) giveBack(ss *session, g rights.Give) {
	ino := g.Recall.Ino
	ack := rights.Ack{Ino: ino, Seq: g.Recall.Seq}
	s.mu.Lock()
	if g.Had != 0 || g.Old {
		keys := []fabric.Key{{Kind: fabric.KeyPages, Ino: ino}}
		if g.Had&rights.D != 0 {
			keys = []fabric.Key{{Kind: fabric.KeyAttr, Ino: ino}}
			if g.Recall.Name != "" {
				keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: ino, Name: g.Recall.Name})
			}
		}
		s.invalidateForRecallLocked(ss, ino, keys)
	}
	if g.Had&rights.W != 0 {
		s.stepLocked(ss, rights.Stopped{Ino: ino})
		s.mu.Unlock()
		if s.drain(ss.ctx) != nil || !s.flushForRecall(ss, g.Recall) {
			return
		}
		if g.Recall.Kind == rights.Shared {
			ack.Kept = rights.R
		}
		s.mu.Lock()
		if s.awaitLocked(ss.ctx, func() bool { return !s.clearMarkerLocked(ss, ino) }) != nil { // else it would be held
			s.mu.Unlock()
			return
		}
		delete(s.meta.dirs, ino)
	} else if g.Recall.Kind == rights.Shared {
		ack.Kept = g.Had
	}
	n := s.meta.inodes[ino]
	if ack.Open = n != nil && n.opens > 0; ack.Open {
		n.openReported = true
	}
	if n != nil && ack.Kept == 0 && !ss.grantedWriteSinceLocked(g.Recall) {
		n.stateValid = false
	}
	if n != nil {
		n.readableUntilAck = false
	}
	next := s.stepLocked(ss, rights.Answered{Ack: ack})
	if !ack.Open && ack.Kept == 0 {
		defer s.blockOpensLocked(ino)()
	}
	s.mu.Unlock()
	if !s.acknowledge(ss, ack) {
		return
	}
	s.mu.Lock() // a recall that came meanwhile has waited for this answer
	defer s.mu.Unlock()
	s.startGivesLocked(ss, next)
}

// invalidateRounds bounds how often observers are told again because somebody reads all the time.
const invalidateRounds = 64

// invalidateForRecallLocked makes observers drop what is recalled, again if a read began meanwhile: it was answered, since a
// kernel lets an invalidation wait for the pages it is reading, and keeps them after (A14). mu is held, but
// for the invalidations, so that no read began between the last of them and its return.
func (s *Spoke) invalidateForRecallLocked(ss *session, ino fabric.Ino, keys []fabric.Key) {
	n := s.meta.inode(ino)
	addCount(s.inflight.invalidations, ino, 1)
	defer addCount(s.inflight.invalidations, ino, -1)
	s.broadcastLocked() // to reads that wait for the hub
	for range invalidateRounds {
		before := n.readsDuringRecall
		s.mu.Unlock()
		s.observers.invalidate(ss.ctx, keys, 0)
		s.mu.Lock()
		if n.readsDuringRecall == before {
			return
		}
	}
}

// flushForRecall flushes what there is under a W that takes no more changes.
func (s *Spoke) flushForRecall(ss *session, r rights.Recall) bool {
	s.mu.Lock()
	var f *file // what the inode has later may be another, or none: it may be parked meanwhile
	if n := s.meta.inodes[r.Ino]; n != nil {
		f = n.file
	}
	s.mu.Unlock()
	if f != nil {
		f.waitForWrites()
	}
	if r.Kind == rights.Take { // what kernels asked for while W was still usable
		s.observers.invalidate(ss.ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: r.Ino}}, 0)
	}
	if f == nil {
		return true
	}
	done, stop := context.WithCancel(ss.ctx)
	defer stop()
	s.workers.Go(func() { s.reportProgress(done, ss, r, f) })
	var pause time.Duration
	for {
		err := s.flushFile(ss.ctx, f)
		if err == nil {
			return true
		}
		if fabric.CodeOf(err) == fabric.Fenced {
			return true // parked
		}
		s.deps.Slog.Warn("a recall waits for a flush", "ino", r.Ino, "err", err)
		if !backoff(ss.ctx, &pause) {
			return false
		}
	}
}

// reportProgress tells the hub how much of a file that it waits for is left to flush, until ctx ends: who is
// silent loses its session (A13). Kept says that the file is still read here.
func (s *Spoke) reportProgress(ctx context.Context, ss *session, r rights.Recall, f *file) {
	t := time.NewTicker(rights.ReportEvery(ss.link.Lease.Length))
	defer t.Stop()
	shared := r.Kind == rights.Shared
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		s.mu.Lock()
		taken := ss.rights.Taken(r.Ino)
		s.mu.Unlock()
		if shared && taken { // the hub has lost patience, and nothing may be read from here on
			s.observers.invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: r.Ino}}, 0)
			shared = false
		}
		ack := rights.Ack{Ino: r.Ino, Seq: r.Seq, Left: f.bytesLeft()}
		if shared {
			ack.Kept = rights.R
		}
		if ctx.Err() == nil {
			_ = ss.link.Hub.Ack(ctx, []rights.Ack{ack}) // the next one comes soon
		}
	}
}

// handleInvalidationLocked answers an Invalidation once observers have dropped what it names. Each one makes a writer wait for
// this node, so D is kept only while the directory is used here, and longer if it is dear to list. mu is held.
func (s *Spoke) handleInvalidationLocked(ss *session, v rights.Invalidation) {
	ack := rights.Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change}
	if d := s.meta.dirs[v.Ino]; d != nil {
		d.nextCookieValid, d.startedEmpty = false, false // the other may use up cookies that no Push shows
		if d.idleDeltas++; d.idleDeltas <= s.cfg.IdleDeltas+len(d.entries)/s.cfg.Page && len(d.entries) < s.cfg.Inodes {
			ack.Kept = rights.R | rights.D
		}
	}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: v.Ino}}
	for _, name := range v.Names {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: v.Ino, Name: name})
	}
	s.workers.Go(func() {
		s.observers.invalidate(ss.ctx, keys, 0)
		s.acknowledge(ss, ack)
	})
}

// evictInodesLocked drops the least used quarter of the inodes that nothing depends on, and releases
// what was held on them. mu is held.
func (s *Spoke) evictInodesLocked() {
	type use struct {
		ino  fabric.Ino
		used uint64
	}
	var idle []use
	for ino, n := range s.meta.inodes {
		if n.opens == 0 && !n.orphanPinned && (n.file == nil || n.file.clean()) && !s.hasPendingLocked(ino) {
			idle = append(idle, use{ino, n.lastUsed})
		}
	}
	sort.Slice(idle, func(i, j int) bool { return idle[i].used < idle[j].used })
	ss := s.sess
	var back []rights.Grant
	for _, u := range idle[:len(idle)/4] {
		right, seq := ss.rights.Right(u.ino)
		delete(s.meta.inodes, u.ino)
		delete(s.meta.dirs, u.ino)
		if right != 0 {
			s.stepLocked(ss, rights.Given{Ino: u.ino})
			back = append(back, rights.Grant{Ino: u.ino, Right: right, Seq: seq, Epoch: ss.rights.Epoch(), Term: ss.rights.Term()})
		}
	}
	if len(back) > 0 {
		s.workers.Go(func() { s.releaseRights(ss, back) })
	}
}

// releaseRights releases what is not used any more, once observers have dropped it.
func (s *Spoke) releaseRights(ss *session, back []rights.Grant) {
	if len(s.observers.except(0)) > 0 {
		keys := make([]fabric.Key, len(back))
		for i, g := range back {
			keys[i] = fabric.Key{Kind: fabric.KeyPages, Ino: g.Ino}
		}
		s.observers.invalidate(ss.ctx, keys, 0)
	}
	s.mu.Lock()
	for _, g := range back {
		s.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: g.Ino, Seq: g.Seq}})
	}
	s.mu.Unlock()
	ss.link.Hub.Release(ss.ctx, back) // a lost one is recalled some day
}
