package cache

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/internal/observe"
	"github.com/spokefs/spokefs/internal/wanlimit"
	"github.com/spokefs/spokefs/storage"
)

var errFetchEnded = fmt.Errorf("cache: the fetch ended early: %w", storage.ErrUnavailable)

// flight is one blob that is being fetched. It lasts until the blob arrives or the fetch fails,
// whether or not anybody still waits for it.
type flight struct {
	ref  storage.Ref
	done chan struct{} // closed when raw and err are set
	raw  []byte
	err  error

	// Guarded by Pool.mu.
	req      *request // responsible for the blob; nil once the flight is over
	awaited  bool     // by a reader, who needs raw
	score    uint32
	released bool
}

// wait returns the blob's bytes if the flight is awaited. They must not be changed.
func (f *flight) wait(ctx context.Context) ([]byte, error) {
	select {
	case <-f.done:
		return f.raw, f.err
	default:
	}
	_, step := observe.StartStep(ctx, "spoke.wait_for_chunk")
	defer step.End(nil)
	select {
	case <-f.done:
		return f.raw, f.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// request is one call to storage.Blobs. Until it is sent, a demand request can take flights from it.
// It implements storage.QueueWatcher.
type request struct {
	store   *Store
	ctx     context.Context // ends with the store
	blobs   storage.Blobs
	class   storage.Class
	flights []*flight
	sent    bool // guarded by Pool.mu
}

// Queued implements storage.QueueWatcher.
func (r *request) Queued() {
	r.store.pool.mu.Lock()
	defer r.store.pool.mu.Unlock()
	r.sent = false
}

// Dequeued implements storage.QueueWatcher.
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

// claimLocked returns the flight of a blob, or nil if the blob is cached and force is false. If the
// caller has to fetch the blob, because it is not in flight or because a demand read takes it from a
// request that is still queued, the flight is added to *req, which is created if nil. created reports
// whether the flight is new.
func (s *Store) claimLocked(req **request, ref storage.Ref, class storage.Class, force bool) (f *flight, created bool) {
	if _, cached := s.findLocked(ref); cached && !force {
		return nil, false
	}
	f = s.flights[ref]
	if created = f == nil; created {
		f = &flight{ref: ref, done: make(chan struct{})}
		s.flights[ref] = f
	} else if class != storage.Demand || f.req.class == storage.Demand || f.req.sent {
		return f, false
	}
	if *req == nil {
		*req = &request{store: s, ctx: s.ctx, blobs: s.blobs, class: class}
	}
	f.req = *req
	f.req.flights = append(f.req.flights, f)
	return f, created
}

// sendLocked runs a request, if not nil, once a slot is free. Demand has slots of its own, which other
// classes cannot fill. The request outlives its cause, but stays part of its trace.
func (s *Store) sendLocked(cause context.Context, req *request, run func(*request)) {
	if req == nil {
		return
	}
	if s.closed {
		s.failLocked(req, context.Canceled)
		return
	}
	if req.ctx = observe.Inherit(s.ctx, cause); wanlimit.IsEssential(cause) {
		req.ctx = wanlimit.Essential(req.ctx)
	}
	slots := s.aheadSlots
	if req.class == storage.Demand {
		slots = s.demandSlots
	}
	s.done.Go(func() {
		select {
		case slots <- struct{}{}:
			run(req)
			<-slots
		case <-s.ctx.Done():
			s.fail(req, s.ctx.Err())
		}
	})
}

// join returns the flight that brings a blob to a reader, or nil if the blob is cached and force is false.
func (s *Store) join(ctx context.Context, ref storage.Ref, force bool) *flight {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	var req *request
	f, created := s.claimLocked(&req, ref, storage.Demand, force)
	s.sendLocked(ctx, req, s.fetch)
	if f != nil {
		f.awaited = true
		s.countMiss(created)
	}
	return f
}

// countMiss counts a read that waits, for a fetch of its own or for one that was under way.
func (s *Store) countMiss(own bool) {
	if own {
		s.misses.Add(1)
	} else {
		s.late.Add(1)
	}
}

// fetch sends a request and ends all its flights.
func (s *Store) fetch(req *request) {
	refs := req.Dequeued()
	if len(refs) == 0 {
		return
	}
	open := make(map[storage.Ref]*flight, len(req.flights))
	for _, f := range req.flights {
		open[f.ref] = f
	}
	failure := errFetchEnded
	for b, err := range req.blobs.Fetch(storage.WithQueueWatcher(req.ctx, req), req.class, refs) {
		if f := open[b.Ref]; f != nil {
			delete(open, b.Ref)
			s.land(req, f, b, err)
		} else if err != nil {
			failure = err
			break
		}
	}
	s.fail(req, failure)
}

// land verifies and stores a fetched blob and hands it to those who wait.
func (s *Store) land(req *request, f *flight, b storage.Blob, err error) {
	var raw []byte
	switch {
	case err != nil:
	case b.Form == storage.Raw:
		raw, err = s.deps.Verify(b, nil)
	default:
		raw, err = s.deps.Verify(b, make([]byte, 0, f.ref.Len))
	}
	if err == nil {
		s.putFetched(b, raw, req.class)
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	switch {
	case !f.awaited:
		raw = nil
	case b.Form == storage.Raw: // b.Data is valid only until the next blob arrives
		s.pool.mu.Unlock()
		raw = slices.Clone(raw)
		s.pool.mu.Lock()
	}
	if f.req == req {
		s.finishLocked(f, raw, err)
	}
}

// fail ends the flights that a request is still responsible for.
func (s *Store) fail(req *request, err error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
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
	f.raw, f.err, f.req = raw, err, nil
	delete(s.flights, f.ref)
	close(f.done)
}

// Fill fetches those of refs that are missing, in few round trips. It returns when all have arrived or
// failed.
func (s *Store) Fill(ctx context.Context, class storage.Class, refs []storage.Ref) error {
	_, err := s.fill(ctx, class, refs, func(storage.Ref) {})
	return err
}

// FillKeep is Fill combined with Keep: each blob has the score from the moment it is stored, and so do
// those already cached or in flight. It returns the raw bytes that arrived because of this call.
func (s *Store) FillKeep(ctx context.Context, class storage.Class, refs []storage.Ref, score uint32) (fetchedBytes int64, err error) {
	return s.fill(ctx, class, refs, func(ref storage.Ref) { s.keepLocked(ref, score) })
}

// fill calls claimed with the lock held for each blob, once that is cached or in flight.
func (s *Store) fill(ctx context.Context, class storage.Class, refs []storage.Ref, claimed func(storage.Ref)) (fetched int64, err error) {
	type awaited struct {
		*flight
		created bool
	}
	var flights []awaited
	var req *request
	s.pool.mu.Lock()
	for _, ref := range refs {
		if f, created := s.claimLocked(&req, ref, class, false); f != nil {
			flights = append(flights, awaited{f, created})
		}
		claimed(ref)
		if req != nil && len(req.flights) >= s.cfg.Batch {
			s.sendLocked(ctx, req, s.fetch)
			req = nil
		}
	}
	s.sendLocked(ctx, req, s.fetch)
	s.pool.mu.Unlock()

	var errs []error
	for i, f := range flights {
		flights[i] = awaited{} // lets the blob's bytes be collected
		if _, err := f.wait(ctx); err != nil {
			if errs = append(errs, err); ctx.Err() != nil {
				break
			}
		} else if f.created {
			fetched += int64(f.ref.Len)
		}
	}
	return fetched, errors.Join(errs...)
}

// FillRange fetches, in one round trip, the manifest nodes and chunks that n bytes at off of a file
// need, if the file's root is not cached. The hub walks the manifest and also sends blobs that are
// cached already, so n should be small. Chunks that fail to arrive are fetched when they are read.
func (s *Store) FillRange(ctx context.Context, class storage.Class, root storage.Ref, off, n int64) error {
	var req *request
	s.pool.mu.Lock()
	f, created := s.claimLocked(&req, root, class, false)
	s.sendLocked(ctx, req, func(req *request) { s.fetchRange(req, off, n) })
	s.pool.mu.Unlock()
	if f == nil {
		return nil
	}
	if created {
		s.misses.Add(1)
	}
	_, err := f.wait(ctx)
	return err
}

// fetchRange sends a request for a range. It stores the root last, because whoever finds the root
// asks for the chunks next.
func (s *Store) fetchRange(req *request, off, n int64) {
	if len(req.Dequeued()) == 0 {
		return
	}
	root := req.flights[0]
	var top storage.Blob
	failure := errFetchEnded
	for b, err := range req.blobs.FetchRange(storage.WithQueueWatcher(req.ctx, req), req.class, root.ref, off, n) {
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
	s.land(req, root, top, nil)
}
