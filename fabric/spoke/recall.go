package spoke

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// events reads the hub's messages for a session, again after each break: recalls not answered
// come again then.
func (s *Spoke) events(ss *session) {
	var pause time.Duration
	donations := make(chan struct{}, maxDonations)
	for ss.ctx.Err() == nil {
		s.sayAll() // the hub may have a new leader
		for m, err := range ss.link.Hub.Events(ss.ctx) {
			if err != nil {
				break
			}
			pause = 0
			switch m := m.(type) {
			case *rights.Recall:
				s.recalled(ss, *m)
			case *rights.Invalidation:
				s.step(ss, rights.Invalidated{Invalidation: *m})
			case *rights.Push:
				s.step(ss, rights.Pushed{Push: *m})
			case *rights.Plea:
				s.wanted(ss, m, donations)
			case *rights.Turn:
				s.turn(m.Ino, m.Kind, m.Owner)
			}
		}
		if !backoff(ss.ctx, &pause) {
			return
		}
	}
}

// recall begins to give a right back. It never waits: what takes time has its own goroutine, of
// which there is at most one per recall, and the hub bounds those.
func (s *Spoke) recall(ss *session, r rights.Recall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.inodes[r.Ino]; r.Kind == rights.RecallPublish && (n == nil || n.file == nil || n.opens == 0 && n.file.idle()) {
		r.Kind = rights.Shared // nobody writes here: who asks may know it from now on
	}
	s.carryOut(ss, s.stepLocked(ss, rights.Recalled{Recall: r}))
}

// carryOut begins what a step asks to give back. What R and D protected is not used from here on.
// mu is held.
func (s *Spoke) carryOut(ss *session, out []rights.HeldEffect) {
	for _, e := range out {
		give, ok := e.(rights.Give)
		if !ok {
			continue
		}
		r := give.Recall
		if r.Kind == rights.RecallPublish && give.Had&rights.W != 0 {
			f := s.inodes[r.Ino].file
			s.done.Go(func() { s.show(ss, r, f) })
			continue
		}
		if n := s.inodes[r.Ino]; n != nil {
			n.native, n.demand.warm = false, 0
			if give.Had&rights.W != 0 {
				n.demand.shared = s.deps.Boot().Add(s.cfg.Shared)
			}
		}
		if give.Had&rights.W == 0 && !ss.writesSince(r) {
			if n := s.inodes[r.Ino]; n != nil {
				n.leaving = n.known && give.Had&rights.R != 0 || n.leaving // two recalls may overlap
				n.known = false
			}
			if r.Kind == rights.Take || give.Had&rights.D == 0 {
				delete(s.dirs, r.Ino)
			}
		}
		s.done.Go(func() { s.give(ss, give) })
	}
}

// writesSince says whether W was granted after what a recall asks back. What came with it must stay known: its
// readers could not ask the hub again while it is asked back in turn (A14). Spoke.mu is held.
func (ss *session) writesSince(r rights.Recall) bool {
	right, seq := ss.held.Right(r.Ino)
	return right&rights.W != 0 && seq > r.Seq && !ss.held.Recalled(r.Ino)
}

// show publishes a file that is being written here, for somebody who wants its attributes. W stays
// (A11).
func (s *Spoke) show(ss *session, r rights.Recall, f *file) {
	if s.drain(ss.ctx) != nil {
		return
	}
	var pause time.Duration
	for {
		err := s.flushFile(ss.ctx, f, false)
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

// give carries out a recall in the order of A14: observers first, with W still usable so that
// kernels can write back; then stop, flush, acknowledge.
func (s *Spoke) give(ss *session, g rights.Give) {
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
		s.dropAt(ss, ino, keys)
	}
	if g.Had&rights.W != 0 {
		s.stepLocked(ss, rights.Stopped{Ino: ino})
		s.mu.Unlock()
		if s.drain(ss.ctx) != nil || !s.giveW(ss, g.Recall) {
			return
		}
		if g.Recall.Kind == rights.Shared {
			ack.Kept = rights.R
		}
		s.mu.Lock()
		if s.await(ss.ctx, func() bool { return !s.markClean(ss, ino) }) != nil { // else it would be held
			s.mu.Unlock()
			return
		}
		delete(s.dirs, ino)
	} else if g.Recall.Kind == rights.Shared {
		ack.Kept = g.Had
	}
	n := s.inodes[ino]
	if ack.Open = n != nil && n.opens > 0; ack.Open {
		n.told = true
	}
	if n != nil && ack.Kept == 0 && !ss.writesSince(g.Recall) {
		n.known = false
	}
	if n != nil {
		n.leaving = false
	}
	next := s.stepLocked(ss, rights.Answered{Ack: ack})
	if !ack.Open && ack.Kept == 0 {
		defer s.closing(ino)()
	}
	s.mu.Unlock()
	if !s.acknowledge(ss, ack) {
		return
	}
	s.mu.Lock() // a recall that came meanwhile has waited for this answer
	defer s.mu.Unlock()
	s.carryOut(ss, next)
}

// dropRounds bounds how often observers are told again because somebody reads all the time.
const dropRounds = 64

// dropAt makes observers drop what is recalled, again if a read began meanwhile: it was answered, since a
// kernel lets an invalidation wait for the pages it is reading, and keeps them after (A14). mu is held, but
// for the invalidations, so that no read began between the last of them and its return.
func (s *Spoke) dropAt(ss *session, ino fabric.Ino, keys []fabric.Key) {
	n := s.get(ino)
	add(s.flights.drops, ino, 1)
	defer add(s.flights.drops, ino, -1)
	s.announce() // to reads that wait for the hub
	for range dropRounds {
		before := n.reads
		s.mu.Unlock()
		s.invalidate(ss.ctx, keys, 0)
		s.mu.Lock()
		if n.reads == before {
			return
		}
	}
}

// giveW flushes what there is under a W that takes no more changes.
func (s *Spoke) giveW(ss *session, r rights.Recall) bool {
	s.mu.Lock()
	var f *file // what the inode has later may be another, or none: it may be parked meanwhile
	if n := s.inodes[r.Ino]; n != nil {
		f = n.file
	}
	s.mu.Unlock()
	if f != nil {
		f.settle()
	}
	if r.Kind == rights.Take { // what kernels asked for while W was still usable
		s.invalidate(ss.ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: r.Ino}}, 0)
	}
	if f == nil {
		return true
	}
	done, stop := context.WithCancel(ss.ctx)
	defer stop()
	s.done.Go(func() { s.report(done, ss, r, f) })
	var pause time.Duration
	for {
		err := s.flushFile(ss.ctx, f, false)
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

// report tells the hub how much of a file that it waits for is left to flush, until ctx ends: who is
// silent loses its session (A13). Kept says that the file is still read here.
func (s *Spoke) report(ctx context.Context, ss *session, r rights.Recall, f *file) {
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
		taken := ss.held.Taken(r.Ino)
		s.mu.Unlock()
		if shared && taken { // the hub has lost patience, and nothing may be read from here on
			s.invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: r.Ino}}, 0)
			shared = false
		}
		ack := rights.Ack{Ino: r.Ino, Seq: r.Seq, Left: f.left()}
		if shared {
			ack.Kept = rights.R
		}
		if ctx.Err() == nil {
			_ = ss.link.Hub.Ack(ctx, []rights.Ack{ack}) // the next one comes soon
		}
	}
}

// watcher is a registered observer.
type watcher struct {
	id fabric.Watcher
	o  fabric.Observer
}

// watch registers an observer.
func (s *Spoke) watch(o fabric.Observer) (fabric.Watcher, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watcher++
	id := s.watcher
	s.watchers[id] = &watcher{id, o}
	return id, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watchers, id)
	}
}

// others lists the observers but one.
func (s *Spoke) others(skip fabric.Watcher) []*watcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.watchers) == 0 || len(s.watchers) == 1 && s.watchers[skip] != nil {
		return nil
	}
	out := make([]*watcher, 0, len(s.watchers))
	for id, w := range s.watchers {
		if id != skip {
			out = append(out, w)
		}
	}
	return out
}

// observerTime bounds what one observer may take before its kernel is taken to be stuck; the
// lease bounds the harm.
const observerTime = 10 * time.Second

// invalidate makes observers drop keys, and returns when they have.
func (s *Spoke) invalidate(ctx context.Context, keys []fabric.Key, skip fabric.Watcher) {
	for _, w := range s.others(skip) {
		c, cancel := context.WithTimeout(ctx, observerTime)
		if err := w.o.Invalidate(c, keys); err != nil && ctx.Err() == nil {
			s.deps.Slog.Warn("an observer did not drop what it holds", "watcher", w.id, "err", err)
		}
		cancel()
	}
}

// invalidateAll makes observers drop everything, all at once: the lease may be about to lapse.
func (s *Spoke) invalidateAll(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range s.others(0) {
		wg.Go(func() {
			c, cancel := context.WithTimeout(ctx, observerTime)
			defer cancel()
			if err := w.o.InvalidateAll(c); err != nil && ctx.Err() == nil {
				s.deps.Slog.Warn("an observer did not drop all it holds", "watcher", w.id, "err", err)
			}
		})
	}
	wg.Wait()
}

// touch tells the node's other observers of a local change of content.
func (s *Spoke) touch(ctx context.Context, ino fabric.Ino, off, n int64, skip fabric.Watcher) {
	if len(s.others(skip)) > 0 {
		s.invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: ino, Off: off, Len: n}}, skip)
	}
}
