package cache

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// request is one call to transfer.Blobs or to a Peer. Until it is sent, a demand request can take flights from it.
// It implements transfer.QueueWatcher.
type request struct {
	store   *Store
	ctx     context.Context // ends with the store
	blobs   transfer.Blobs
	peer    Peer // nil if it goes to blobs
	class   storage.Class
	flights []*flight
	lent    loans // for the deltas among its blobs
	sent    bool  // guarded by Pool.mu

	essential  bool // see transfer.Request
	bucketWait *bottleneck.BucketWait
}

// describe returns what the request tells its source.
func (r *request) describe() transfer.Request {
	return transfer.Request{Class: r.class, Essential: r.essential, BucketWait: r.bucketWait, Queue: r}
}

// Queued implements transfer.QueueWatcher.
func (r *request) Queued() {
	r.store.pool.mu.Lock()
	defer r.store.pool.mu.Unlock()
	r.sent = false
}

// Dequeued implements transfer.QueueWatcher.
func (r *request) Dequeued() []storage.Ref {
	r.store.pool.mu.Lock()
	defer r.store.pool.mu.Unlock()
	r.sent = true
	refs := make([]storage.Ref, 0, len(r.flights))
	for _, f := range r.flights {
		if f.req == r {
			refs = append(refs, f.ref)
		}
	}
	return refs
}

// batch gathers the blobs that one caller has to fetch, in one request per source.
type batch struct {
	class    storage.Class
	direct   bool // ask the hub, whoever owns the blobs
	from     Peer // if not nil, ask it likewise
	spare    bool // see FillSpare
	requests []*request
	size     int // flights in requests

	once       map[storage.Ref]bool // see FillOptions.ReadOnce
	essential  bool                 // even if the context of its caller does not say so
	bucketWait *bottleneck.BucketWait

	lastRun   Run // spares the search for the owner of each blob of a run
	lastOwner Peer
}

// claimLocked returns the flight of a blob, or nil if the blob is cached and force is false. If the caller has to fetch
// the blob, the flight is added to the batch. created reports whether the flight is new.
func (s *Store) claimLocked(b *batch, ref storage.Ref, run Run, force bool) (f *flight, created bool) {
	if s.hasLocked(ref) && !force {
		if b.from != nil && !b.spare {
			s.requireOnDiskLocked(ref)
		}
		return nil, false
	}
	f = s.flights[ref]
	created = f == nil
	if created {
		f = &flight{ref: ref, run: run, spare: true, once: b.once[ref], arrived: make(chan struct{}), done: make(chan struct{})}
		s.flights[ref] = f
	}
	// A flight that another node waits for must not wait for a node itself: the two may disagree about the owner.
	f.direct, f.spare = f.direct || b.direct, f.spare && b.spare
	f.handedOver = f.handedOver || b.from != nil
	if created || f.needsAnotherRequest(b.class) {
		s.assignLocked(b, f)
	}
	return f, created
}

// needsAnotherRequest reports whether a caller of some class should take a flight from the request that it has.
func (f *flight) needsAnotherRequest(class storage.Class) bool {
	overtakes := class == storage.Demand && f.req.class != storage.Demand && !f.req.sent
	wrongSource := f.direct && f.req.peer != nil
	return overtakes || wrongSource
}

// assignLocked makes a request of the batch responsible for a flight.
func (s *Store) assignLocked(b *batch, f *flight) {
	peer, class := s.ownerOf(b, f), b.class
	if f.req != nil {
		class = min(class, f.req.class)
	}
	i := slices.IndexFunc(b.requests, func(r *request) bool { return r.peer == peer && r.class == class })
	if i < 0 {
		i = len(b.requests)
		b.requests = append(b.requests, &request{
			store: s, ctx: s.ctx, blobs: s.blobs, peer: peer, class: class, essential: b.essential, bucketWait: b.bucketWait,
		})
	}
	f.req = b.requests[i]
	f.req.flights = append(f.req.flights, f)
	b.size++
}

// flushLocked sends the requests of a batch if it has at least min flights.
func (s *Store) flushLocked(cause context.Context, b *batch, min int) {
	if b.size < min {
		return
	}
	for _, req := range b.requests {
		s.sendLocked(cause, req, s.fetch)
	}
	b.requests, b.size = nil, 0
}

// slots bounds concurrent requests. Demand has slots of its own, which other classes cannot fill.
type slots struct{ demand, ahead chan struct{} }

func newSlots(n int) slots { return slots{make(chan struct{}, n), make(chan struct{}, n)} }

// maxPeerRequests is the most slots for requests to peers, each of which takes a connection.
const maxPeerRequests = 64

// slotsFor keeps requests to peers apart from those to the hub, which the peers' own requests may be waiting for.
func (s *Store) slotsFor(req *request) chan struct{} {
	all := s.hubSlots
	if req.peer != nil {
		all = s.peerSlots
	}
	if req.class == storage.Demand {
		return all.demand
	}
	return all.ahead
}

// sendLocked runs a request once a slot is free. The request outlives its cause, but stays part of its trace.
func (s *Store) sendLocked(cause context.Context, req *request, run func(*request)) {
	if s.closed {
		s.failLocked(req, context.Canceled)
		return
	}
	req.ctx = observe.Inherit(s.ctx, cause)
	req.essential = req.essential || wanlimit.IsEssential(cause)
	slots := s.slotsFor(req)
	s.done.Go(func() {
		select {
		case slots <- struct{}{}:
			stack.Grow()
			run(req)
			<-slots
		case <-s.ctx.Done():
			s.fail(req, s.ctx.Err())
		}
	})
}
