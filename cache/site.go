package cache

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// Run identifies neighbouring chunks that have one owner. With the zero Run, a blob is a run of its own.
type Run uint64

// RunOf returns the run that begins with a blob.
func RunOf(first storage.Ref) Run { return Run(xxh3.Hash(first.Sum[:]) | 1) }

func (r Run) of(ref storage.Ref) Run {
	if r == 0 {
		return RunOf(ref)
	}
	return r
}

// runAt is for runs that may be nil.
func runAt(runs []Run, i int) Run {
	if runs == nil {
		return 0
	}
	return runs[i]
}

// Site is the nodes that pool their caches. Its methods are called with a lock held, and must not wait.
type Site interface {
	// HasPeers reports whether there are other nodes.
	HasPeers() bool
	// Owner returns the node that fetches a run from the hub, or nil for this one. Equal nodes compare as equal.
	Owner(Run) Peer
	// FormerOwner returns the node that may still have a run of this one, or nil. Its Fetch yields only what it has cached, so
	// it never waits for a third node.
	FormerOwner(Run) Peer
	// Lender returns the owner of a run, or nil. Its Fetch never waits for the hub.
	Lender(Run) Peer
	// PeerBytes returns the bytes that the other nodes can cache together.
	PeerBytes() int64
}

// Peer is another node of the site.
type Peer interface {
	// Fetch is as in transfer.Blobs. A peer that does not answer ends it soon, and is then avoided. runs is nil, or has the run of
	// each blob, by which the peer finds its former owner.
	Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref, runs []Run) iter.Seq2[storage.Blob, error]
	// Avoid makes Site.Owner pass over the peer for a while. why is ErrSlowPeer or storage.ErrCorrupt. It must not wait.
	Avoid(why error)
}

// ErrSlowPeer means that the hub delivered a blob sooner than its owner, which was asked long before.
var ErrSlowPeer = errors.New("it is slower than the hub")

const (
	// PeerWait is how long a reader waits for peers before the hub is asked too.
	PeerWait = 1800 * time.Millisecond
	// maxPeerFailures is how many peers are tried for a blob before the hub.
	maxPeerFailures = 2
)

// HasPeers reports whether other nodes share the fetching.
func (s *Store) HasPeers() bool { return s.deps.Site != nil && s.deps.Site.HasPeers() }

// ownerOf returns where a flight is to be fetched: nil for the hub.
func (s *Store) ownerOf(b *batch, f *flight) Peer {
	if f.direct || s.deps.Site == nil {
		return nil
	}
	if b.from != nil {
		return b.from
	}
	if run := f.run.of(f.ref); run != b.lastRun {
		b.lastRun, b.lastOwner = run, s.deps.Site.Owner(run)
	}
	return b.lastOwner
}

// refusePeerBlob leaves a blob that a peer could not deliver to be fetched elsewhere when the request ends.
func (s *Store) refusePeerBlob(req *request, f *flight, err error) {
	if errors.Is(err, storage.ErrCorrupt) {
		req.peer.Avoid(err)
		return
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	f.direct = true // the hub has the blob, or the real reason why not
}

// rerouteLocked gives the flights that a peer has not delivered to their next source. Spare ones are not worth that.
func (s *Store) rerouteLocked(req *request) {
	b := batch{class: req.class, essential: req.essential, bucketWait: req.bucketWait}
	for _, f := range req.flights {
		if f.req == req && f.spare {
			s.finishLocked(f, nil, errFetchEnded)
		} else if f.req == req {
			f.failures++
			f.direct = f.direct || f.failures >= maxPeerFailures
			s.assignLocked(&b, f)
		}
	}
	s.flushLocked(req.ctx, &b, 1)
}

// limitWait asks the hub for those of a reader's flights that still wait for a peer after PeerWait. Flights may be
// nil. The caller must call stop.
func (s *Store) limitWait(ctx context.Context, bucketWait *bottleneck.BucketWait, flights ...*flight) (stop func() bool) {
	if s.deps.Site == nil {
		return func() bool { return false }
	}
	waiting := slices.Clone(flights)
	return time.AfterFunc(PeerWait, func() {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		b, hurried := batch{class: storage.Demand, bucketWait: bucketWait}, false
		for _, f := range waiting {
			if f != nil && f.req != nil && f.req.peer != nil {
				f.direct, f.late, hurried = true, f.req.peer, true
				s.assignLocked(&b, f)
				s.flushLocked(ctx, &b, s.cfg.Batch)
			}
		}
		s.flushLocked(ctx, &b, 1)
		if hurried && time.Since(s.hurryLogged) > time.Minute {
			s.hurryLogged = time.Now()
			go s.deps.Slog.Info("cache: a node of the site is taking long; asking the hub instead")
		}
	}).Stop
}

// ReleaseBorrowed is Release for the blobs that other nodes own, and clears the scores of the rest.
func (s *Store) ReleaseBorrowed(refs []storage.Ref, runs []Run) {
	var own, borrowed []storage.Ref
	var b batch
	for i, ref := range refs {
		if s.ownerOf(&b, &flight{ref: ref, run: runs[i]}) == nil {
			own = append(own, ref)
		} else {
			borrowed = append(borrowed, ref)
		}
	}
	s.Keep(own, 0)
	s.Release(borrowed)
}

// FillFrom is Fill, but asks one peer, whoever owns the blobs.
func (s *Store) FillFrom(ctx context.Context, from Peer, refs []storage.Ref) (fetchedBytes int64, err error) {
	return s.fill(ctx, batch{class: storage.Prefetch, from: from}, refs, nil, func(storage.Ref) {})
}

// PeerRequest is what another node asks of this one.
type PeerRequest struct {
	Class storage.Class
	Refs  []storage.Ref
	Runs  []Run // nil, or as long as Refs
	Bases delta.Bases
	// Inherits means that the caller now owns the blobs. Nothing is fetched for it, and its reads do not count as use.
	Inherits bool
}

// Serve reads blobs for a peer, and fetches the missing ones from the hub. For each it calls deliver with its index in
// r.Refs, and with its Raw form in *buf after the first reserved bytes. kind is 0 if the blob cannot be had here. An error
// of deliver ends it.
func (s *Store) Serve(ctx context.Context, r PeerRequest, buf *[]byte, reserved int, deliver func(int, storage.Kind) error) error {
	flights, b := make([]*flight, len(r.Refs)), batch{class: r.Class, direct: true}
	s.pool.mu.Lock()
	for i, ref := range r.Refs {
		if !r.Inherits {
			flights[i], _ = s.claimLocked(&b, ref, runAt(r.Runs, i), false)
		}
		if f := flights[i]; f != nil && f.base == nil {
			f.base = r.Bases[ref]
		}
	}
	s.flushLocked(ctx, &b, 1)
	s.pool.mu.Unlock()
	for _, cached := range []bool{true, false} {
		for i, ref := range r.Refs {
			if f := flights[i]; cached != (f == nil) {
				continue
			} else if f != nil {
				f.wait(ctx, f.done) // if it has failed, so does the read
			}
			*buf = slices.Grow((*buf)[:0], reserved+int(ref.Len))[:reserved+int(ref.Len)]
			kind, ok := s.read(ref, (*buf)[reserved:], 0, !r.Inherits)
			if ok {
				s.toPeers.Add(int64(ref.Len))
				*buf = s.deps.AppendTag(*buf, storage.Blob{Ref: ref, Kind: kind, Data: (*buf)[reserved:]})
			}
			if err := errors.Join(ctx.Err(), deliver(i, kind)); err != nil {
				return err
			}
		}
	}
	return nil
}
