package sitecache

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
)

// A node offers what it writes to the owners, so that other nodes can read it without the hub. That only saves traffic, so
// writers never wait for it, and an offer that fails is not repeated.

const (
	// maxOffered is how many blobs may wait to be offered. Further ones are dropped.
	maxOffered = 1 << 20
	// offerLinger is how long offers are collected, so that small files share a request.
	offerLinger = 50 * time.Millisecond
)

// offers is the runs that wait to be offered.
type offers struct {
	added   chan struct{}      // capacity 1
	awaited chan chan struct{} // each is closed once all earlier offers have been made

	mu    sync.Mutex                 // guards the rest
	runs  map[uint64][][]storage.Ref // by namespace
	blobs int
}

// Offer asks the owners of some runs to fetch them from this node's cache, if they have room to spare. Each run begins with
// the blob that names it. Offer does not wait.
func (s *Site) Offer(namespace uint64, runs [][]storage.Ref) {
	o := &s.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, run := range runs {
		if o.blobs+len(run) <= maxOffered {
			o.runs[namespace], o.blobs = append(o.runs[namespace], run), o.blobs+len(run)
		}
	}
	select {
	case o.added <- struct{}{}:
	default:
	}
}

func (o *offers) takeAll() map[uint64][][]storage.Ref {
	o.mu.Lock()
	defer o.mu.Unlock()
	runs := o.runs
	o.runs, o.blobs = map[uint64][][]storage.Ref{}, 0
	return runs
}

// AwaitOffers waits until the owners have answered all offers so far, or ctx ends.
func (s *Site) AwaitOffers(ctx context.Context) {
	made := make(chan struct{})
	select {
	case s.offers.awaited <- made:
	case <-ctx.Done():
	}
	select {
	case <-made:
	case <-ctx.Done():
	}
}

// sendOffers runs until the site is closed.
func (s *Site) sendOffers() {
	for s.ctx.Err() == nil {
		select {
		case <-s.offers.added:
			select {
			case <-time.After(offerLinger):
				s.offerAll()
			case <-s.ctx.Done():
			}
		case made := <-s.offers.awaited:
			s.offerAll()
			close(made)
		case <-s.ctx.Done():
		}
	}
}

func (s *Site) offerAll() {
	allowed := s.deps.MayOffer == nil || s.deps.MayOffer(s.ctx)
	for namespace, runs := range s.offers.takeAll() {
		if store := s.deps.Store(namespace); allowed && store != nil {
			s.offerRuns(namespace, store, runs)
		}
	}
}

func (s *Site) offerRuns(namespace uint64, store *cache.Store, runs [][]storage.Ref) {
	var sending errgroup.Group
	var failed sync.Map // by node
	sending.SetLimit(takers)
	out := newParcels(store, func(to string, refs []storage.Ref) {
		sending.Go(func() error {
			if _, before := failed.Load(to); before { // a frozen node must not hold up the others again
				return nil
			}
			_, err := s.askToTake(s.ctx, to, serviceOffer, listOf(namespace, refs))
			if err != nil {
				failed.Store(to, nil)
			}
			return err
		})
	})
	for _, run := range runs {
		if owner := s.owner(cache.RunOf(run[0])); owner != nil {
			out.add(owner.name, run)
		}
	}
	out.flush()
	if err := sending.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		s.deps.Log.Debug("a node of the site has not taken what was written here", "err", err)
	}
}
