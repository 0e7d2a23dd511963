package cache

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

var errFetchEnded = fmt.Errorf("cache: the fetch ended early: %w", storage.ErrUnavailable)

// flight is one blob that is being fetched. It lasts until the blob is stored or the fetch fails,
// whether or not anybody still waits for it.
type flight struct {
	ref      storage.Ref
	run      Run
	arrived  chan struct{} // closed when raw and err are set
	done     chan struct{} // closed when the flight is over
	raw      []byte
	err      error
	borrowed bool // it came from a peer

	// Guarded by Pool.mu.
	req        *request // responsible for the blob; nil once the flight is over
	readers    int      // who need raw and have not copied it yet
	buf        *[]byte  // if not nil, raw is in this pooled buffer, which the last reader returns
	delivered  bool     // arrived is closed
	used       int      // bytes that were read before the blob was stored
	score      uint32
	released   bool
	direct     bool       // it must come from the hub
	spare      bool       // only FillSpare wants it
	once       bool       // see FillOptions.ReadOnce
	handedOver bool       // a peer has asked this node to keep it
	failures   int        // of peers
	base       delta.Base // may be nil
	late       Peer       // the peer that a reader has stopped waiting for
}

// leaveLocked ends one reader's use of raw. If a reader never calls it, the buffer is garbage collected.
func (f *flight) leaveLocked() {
	f.readers--
	if f.readers == 0 {
		bufpool.Put(f.buf)
		f.buf = nil
	}
}

// deliverLocked wakes the readers, who alone may use raw and must not change it. Only the first call has an effect.
func (f *flight) deliverLocked(raw []byte, err error) {
	if !f.delivered {
		f.delivered = true
		f.raw, f.err = raw, err
		close(f.arrived)
	}
}

// wait waits for one of the flight's two channels, and returns its error.
func (f *flight) wait(ctx context.Context, until <-chan struct{}) error {
	select {
	case <-until:
		return f.err
	default:
	}
	_, step := observe.StartStep(ctx, "spoke.wait_for_chunk")
	defer step.End(nil)
	select {
	case <-until:
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// join returns the flight that brings a blob to a reader, or nil if the blob is cached and force is false.
func (s *Store) join(ctx context.Context, ref storage.Ref, run Run, force bool) *flight {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	b := batch{class: storage.Demand}
	f, created := s.claimLocked(&b, ref, run, force)
	s.flushLocked(ctx, &b, 1)
	if f != nil {
		s.addReaderLocked(f, created)
	}
	return f
}

// addReaderLocked counts a read that gets its bytes from a flight, which is its own or was under way.
func (s *Store) addReaderLocked(f *flight, own bool) {
	f.readers++
	switch {
	case f.delivered:
		s.hits.Add(1)
	case own:
		s.misses.Add(1)
	default:
		s.late.Add(1)
	}
}

// fetch sends a request and ends all its flights.
//
// The hub does not verify a chunk that is read for the first time, so one that does not match is asked for again. The hub
// then finds the damage and repairs it. If the second request reaches another hub node, that may take it for a first read
// too, so the last one has the class that the hub always verifies.
func (s *Store) fetch(req *request) {
	s.inherit(req)
	how := req.describe()
	how.Direct = &transfer.DirectRead{}
	how.Bases = s.basesOf(req)
	if req.peer == nil {
		req.lent = s.secureBases(req.ctx, req.class, how.Bases)
	}
	refs := req.Dequeued()
	failure := errFetchEnded
	for _, class := range [...]storage.Class{req.class, req.class, storage.Scrub} {
		if len(refs) == 0 {
			break
		}
		how.Class = class
		refs, failure = s.fetchOnce(req, how, refs)
		if len(refs) > 0 {
			how.Direct.Mismatch()
		}
		// A repetition cannot be overtaken, and the budget has allowed its blobs already.
		how.Queue, how.Essential = nil, true
		how.Bases = nil // a base may have been the cause
	}
	req.lent = nil
	s.fail(req, failure)
}

// fetchOnce lands what a source sends. It returns the blobs from the hub that did not match, and the error for all flights
// that are left.
func (s *Store) fetchOnce(req *request, how transfer.Request, refs []storage.Ref) (mismatched []storage.Ref, failure error) {
	open := make(map[storage.Ref]*flight, len(req.flights))
	for _, f := range req.flights {
		open[f.ref] = f
	}
	spent, end := s.timeFetch(how.BucketWait)
	defer end()
	how.Spent, how.Handover = spent, &bufpool.Handover{}
	landed := landing{req: req, spent: spent, handover: how.Handover}
	if req.peer != nil {
		landed.spent.SetRest(bottleneck.Peers)
	}
	failure = errFetchEnded
	defer landed.flush()
	for b, err := range req.ask(how, refs, open) {
		f := open[b.Ref]
		if f == nil && err != nil {
			return nil, err
		} else if f == nil {
			continue
		}
		delete(open, b.Ref)
		mismatch := landed.add(f, b, err, len(open) > 0)
		if mismatch != nil {
			mismatched, failure = append(mismatched, b.Ref), mismatch
		}
	}
	return mismatched, failure
}

// fail ends the flights that a request is still responsible for. Those of a peer go to another source.
func (s *Store) fail(req *request, err error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if req.peer != nil && !s.closed {
		s.rerouteLocked(req)
	}
	s.failLocked(req, err)
}

func (s *Store) failLocked(req *request, err error) {
	for _, f := range req.flights {
		if f.req == req {
			s.finishLocked(f, nil, err)
		}
	}
}

func (s *Store) finishLocked(f *flight, raw []byte, err error) {
	f.deliverLocked(raw, err)
	f.req = nil
	delete(s.flights, f.ref)
	close(f.done)
}

// Fill fetches those of refs that are missing, in few round trips. It returns when all have arrived or
// failed.
func (s *Store) Fill(ctx context.Context, class storage.Class, refs []storage.Ref) error {
	_, err := s.fill(ctx, batch{class: class}, refs, nil, func(storage.Ref) {})
	return err
}

// FillOptions says how FillRuns fetches and keeps blobs.
type FillOptions struct {
	Class storage.Class
	// Score is as for Keep. Each blob has it from the moment it is stored, and so do those already cached or in flight. 0 changes
	// no scores.
	Score uint32
	// ReadOnce has the chunks that will be released after one read. Those wait in memory while that has room.
	ReadOnce map[storage.Ref]bool
	// BucketWait, if not nil, learns how long the fetches have waited for the bucket.
	BucketWait *bottleneck.BucketWait
}

// FillRuns is Fill combined with Keep. runs is nil or as long as refs. It returns the raw bytes that arrived because of this call.
func (s *Store) FillRuns(ctx context.Context, opt FillOptions, refs []storage.Ref, runs []Run) (fetchedBytes int64, err error) {
	b := batch{class: opt.Class, once: opt.ReadOnce, bucketWait: opt.BucketWait}
	return s.fill(ctx, b, refs, runs, func(ref storage.Ref) {
		if opt.Score > 0 {
			s.keepLocked(ref, opt.Score)
		}
	})
}

// fill calls claimed with the lock held for each blob, once that is cached or in flight.
func (s *Store) fill(ctx context.Context, b batch, refs []storage.Ref, runs []Run, claimed func(storage.Ref)) (fetched int64, err error) {
	var flights []*flight
	var created []bool
	s.pool.mu.Lock()
	for i, ref := range refs {
		f, isNew := s.claimLocked(&b, ref, runAt(runs, i), false)
		if f != nil {
			flights, created = append(flights, f), append(created, isNew)
		}
		claimed(ref)
		s.flushLocked(ctx, &b, s.cfg.Batch)
	}
	s.flushLocked(ctx, &b, 1)
	s.pool.mu.Unlock()
	if b.class == storage.Demand {
		defer s.limitWait(ctx, b.bucketWait, flights...)()
	}

	var errs []error
	for i, f := range flights {
		flights[i] = nil // lets the blob's bytes be collected
		if err := f.wait(ctx, f.done); err != nil {
			errs = append(errs, err)
			if ctx.Err() != nil {
				break
			}
		} else if created[i] {
			fetched += int64(f.ref.Len)
		}
	}
	return fetched, errors.Join(errs...)
}

// FillRange fetches, in one round trip, the manifest nodes and chunks that n bytes at off of a file
// need, if the file's root is not cached. The hub walks the manifest and also sends blobs that are
// cached already, so n should be small. Chunks that fail to arrive are fetched when they are read.
//
// A store with peers fetches only the root, since each chunk has to come from its owner.
//
// It calls then before it waits. A fetch of the root that then causes joins this one. Otherwise it could come first, and the
// chunks would take a second round trip.
func (s *Store) FillRange(ctx context.Context, class storage.Class, root storage.Ref, off, n int64, then func()) error {
	if s.HasPeers() {
		then()
		return s.Fill(ctx, class, []storage.Ref{root})
	}
	b := batch{class: class, direct: true}
	s.pool.mu.Lock()
	f, created := s.claimLocked(&b, root, 0, false)
	for _, req := range b.requests {
		s.sendLocked(ctx, req, func(req *request) { s.fetchRange(req, off, n) })
	}
	s.pool.mu.Unlock()
	then()
	if f == nil {
		return nil
	}
	if !created {
		return f.wait(ctx, f.arrived) // its request may hold it back, and it can be read meanwhile
	}
	s.misses.Add(1)
	return f.wait(ctx, f.done)
}

// fetchRange sends a request for a range. It stores the root last, because whoever finds the root
// asks for the chunks next.
func (s *Store) fetchRange(req *request, off, n int64) {
	if len(req.Dequeued()) == 0 {
		return
	}
	how := req.describe()
	spent, end := s.timeFetch(how.BucketWait)
	defer end()
	how.Spent = spent
	root := req.flights[0]
	var top storage.Blob
	failure := errFetchEnded
	for b, err := range req.blobs.FetchRange(req.ctx, how, root.ref, off, n) {
		switch {
		case err != nil:
			failure = err
		case b.Ref == root.ref:
			top = b
			top.Data = slices.Clone(b.Data)
		default:
			if err := s.take(b, req.class); err != nil {
				s.deps.Slog.Warn("cache: fetched blob failed verification", "blob", b.Ref, "err", err)
			}
		}
	}
	if top.Data == nil {
		s.fail(req, failure)
		return
	}
	landed := landing{req: req}
	mismatch := landed.add(root, top, nil, false)
	if mismatch != nil {
		s.fail(req, mismatch)
	}
}
