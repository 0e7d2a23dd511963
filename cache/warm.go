package cache

import "github.com/spokefs/spokefs/storage"

// warming is one blob to fetch before it is asked for.
type warming struct {
	ref   storage.Ref
	class storage.Class
}

// Warm asks for blobs to be fetched in the background and never waits; taken is how many of them,
// from the first on, are queued or need no fetch.
func (s *Store) Warm(refs []storage.Ref, class storage.Class) (taken int) {
	for i, ref := range refs {
		if s.Has(ref) {
			continue
		}
		select {
		case s.warm <- warming{ref, class}:
		default:
			return i
		}
	}
	return len(refs)
}

// warmer turns queued blobs into batches. It takes no more from the queue than one blob before there
// is a place for the batch, so that what waits is in the queue, whose length is bounded, and not in
// goroutines.
func (s *Store) warmer() {
	for {
		var first warming
		select {
		case first = <-s.warm:
		case <-s.ctx.Done():
			return
		}
		select {
		case s.hubSlots.ahead <- struct{}{}:
		case <-s.ctx.Done():
			return
		}
		refs, class := s.gather(first)
		b := batch{class: class}
		s.pool.mu.Lock()
		for _, ref := range refs {
			s.claimLocked(&b, ref, 0, false)
		}
		var toHub []*request
		for _, req := range b.requests {
			if req.peer == nil {
				toHub = append(toHub, req)
			} else {
				s.sendLocked(s.ctx, req, s.fetch)
			}
		}
		s.pool.mu.Unlock()
		s.done.Go(func() {
			for _, req := range toHub {
				s.fetch(req)
			}
			<-s.hubSlots.ahead
		})
	}
}

// gather makes a batch of a queued blob and those waiting behind it; its class is their most urgent.
func (s *Store) gather(first warming) (refs []storage.Ref, class storage.Class) {
	refs, class = append(refs, first.ref), first.class
	for len(refs) < s.cfg.Batch {
		select {
		case w := <-s.warm:
			refs, class = append(refs, w.ref), min(class, w.class)
		default:
			return refs, class
		}
	}
	return refs, class
}
