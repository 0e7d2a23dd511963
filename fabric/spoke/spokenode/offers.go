package spokenode

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// lastOffersTime is how long a stopping node waits for the others to take what it has published.
const lastOffersTime = 5 * time.Second

// offerFor returns the function that lets the site's cache have what is written to a namespace, or nil without a site.
func (s *Node) offerFor(namespace *sameNamespace) func(runs [][]storage.Ref) {
	if s.peers == nil {
		return nil
	}
	return func(runs [][]storage.Ref) { s.peers.Offer(namespace.id.Load(), runs) }
}

// mayOffer implements sitecache.Deps.MayOffer. What the last process left in the journal is uploaded before the node joins.
func (r *Remote) mayOffer(ctx context.Context) bool {
	select {
	case <-r.joined:
		return true
	case <-ctx.Done():
		return false
	}
}

// offerLastWrites publishes while the node is still in its site. A job often saves just before its node goes away.
func (r *Remote) offerLastWrites(ctx context.Context) {
	if r.peers == nil || len(r.peers.Members()) < 2 {
		return
	}
	flushed := make(chan struct{})
	go func() { // a flush may wait for a lock that only Close releases
		defer close(flushed)
		for name, sp := range r.ownNamespaces() {
			r.logUnpublished(name, sp)
			sp.FlushAll(ctx) // Close tries again, and reports a failure
		}
	}()
	select {
	case <-flushed:
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(ctx, lastOffersTime)
	defer cancel()
	r.peers.AwaitOffers(ctx)
}
