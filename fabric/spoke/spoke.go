package spoke

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Spoke serves one namespace at one node, from New until Close.
type Spoke struct {
	cfg      Config
	deps     Deps
	info     namespace.Info
	hasher   *chunk.Hasher
	cache    *cache.Store
	journal  *journal.Journal
	content  *content.Store
	prefetch *engine.Engine

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup

	// These are safe for concurrent use.
	observers observers
	snapshots snapshotTrees
	quota     byteQuotas
	flusher   flusher
	history   atomic.Uint64 // of the namespace; it changes when the hub is restored
	access    atomic.Pointer[accessGrant]
	streams   atomic.Uint32 // the last number given to an open file
	bytesRead atomic.Int64
	abandoned atomic.Bool // see Abandon
	counters  counters

	checkedLocks atomic.Pointer[locktable.Table] // the last one for which parkLostWrites has succeeded

	// mu guards the fields below. One mutex covers them all because checking a right and using the cached value must
	// be one critical section. It is never held across I/O, except for short journal records. The lock order is
	// described at file.
	mu      sync.Mutex
	changed chan struct{} // closed by broadcastLocked; nil while nobody waits

	sess          *session
	staleSessions int                   // lost sessions from which observers may still cache something
	locks         *locktable.Table      // of the session
	lostHolders   locktable.LostHolders // has its own mutex
	writerFences  map[writer]*atomic.Bool
	clock         hubClock
	meta          metaCache
	inflight      inflight

	dirty    map[fabric.Ino]*inode // files with unpublished writes
	markers  dirtyMarkers
	parked   int
	verifier uint64 // changes whenever unsynced writes may have been lost

	deferred   opQueue
	delegated  map[fabric.Ino]fabric.Instant // directories under W, and when W was last needed
	inodeQuota inodeQuotas
	requests   recent[requestKey, bool] // NFS requests seen recently
	began      fabric.Instant           // when serving began; the hub had all ops of earlier processes by then
}

func newSpoke(cfg Config, deps Deps) *Spoke {
	s := &Spoke{
		cfg: cfg, deps: deps, journal: deps.Journal,
		observers: observers{log: deps.Slog},
		snapshots: snapshotTrees{pages: catalogue.NewCache(cataloguePages)},
		flusher: flusher{
			kick:     make(chan struct{}, 1),
			chunking: make(chan struct{}, cfg.Flushes),
			inlining: make(chan struct{}, 4*publishSlots),
		},
		locks:      locktable.New(),
		clock:      hubClock{wall: deps.Wall},
		inflight:   newInflight(),
		dirty:      map[fabric.Ino]*inode{},
		markers:    dirtyMarkers{},
		verifier:   uint64(deps.Wall().UnixNano()),
		deferred:   opQueue{lastOf: map[fabric.Ino]uint64{}, kick: make(chan struct{}, 1)},
		delegated:  map[fabric.Ino]fabric.Instant{},
		inodeQuota: inodeQuotas{},
		requests:   recent[requestKey, bool]{limit: 64 << 10},
	}
	s.writerFences = map[writer]*atomic.Bool{}
	s.meta = newMetaCache(&cfg, deps.Boot, s.evictInodesLocked)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// New connects to the hub, replays the journal and starts serving. It waits for the hub until ctx ends. It returns
// Unavailable in that case, and if the session or the bucket is lost during the replay. The journal then still has
// everything, and the next call continues from it.
func New(ctx context.Context, cfg Config, deps Deps) (*Spoke, error) {
	s := newSpoke(cfg.WithDefaults(), deps)
	old, err := deps.Tickets.Load()
	if err != nil {
		return nil, fmt.Errorf("spoke: load session ticket: %w", err)
	}
	link, sent, err := s.connect(ctx, old)
	if err != nil {
		return nil, err
	}
	s.info = link.Info
	s.Limit(namespace.Limits{}, link.Info.ReadOnly)
	s.history.Store(link.Info.History)
	s.hasher = chunk.New(link.Info.DigestKey)
	if s.cache, err = deps.OpenCache(s.hasher, link.Blobs); err != nil {
		return nil, err
	}
	s.content = content.New(content.Config{
		Chunking: chunk.Params(s.info.Chunking), UploadBatch: s.cfg.UploadBatch, UploadWindow: s.uploadWindow, Nodes: s.cfg.Nodes,
		DenseForm: s.denseForm, Offer: deps.Offer,
	}, s.hasher, s.cache, s.journal)
	s.flusher.batcher = content.NewBatcher(s.ctx, content.BatchConfig{Bytes: s.cfg.Bundle, Batches: s.cfg.Bundles, Quiet: s.cfg.Quiet,
		Busy: func() bool { return len(s.flusher.chunking) > 0 }, Store: s.putBlobs, Go: s.workers.Go})
	s.startPrefetch()
	ss := s.startSession(link, sent)
	s.lockTable().SetContinued(old.Epoch != 0 && link.Ticket.Session == old.Session)
	s.workers.Go(s.runFlusher)
	s.workers.Go(s.runReintegration)
	if err := s.replay(ctx, ss, old.Epoch != 0 && link.Ticket.Session == old.Session); err != nil {
		s.Close(ctx)
		if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced || errors.Is(err, storage.ErrUnavailable) {
			err = &fabric.Error{Op: "start", Code: fabric.Unavailable, Err: err}
		}
		return nil, err
	}
	s.began = deps.Boot()
	return s, nil
}

// Close flushes dirty data for as long as ctx lasts, ends the session and stops serving.
func (s *Spoke) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.cancel) // a call that waits for the hub may hold a lock that a flush needs
	defer stop()
	err := s.FlushAll(ctx)
	if err == nil {
		err = s.clearAllMarkers(ctx)
	}
	s.reportKeptLocks(ctx)
	s.cancel()
	s.mu.Lock()
	sess := s.sess
	s.mu.Unlock()
	if sess != nil && err == nil && !s.lockTable().OutlivesProcess() {
		ctx, cancel := context.WithTimeout(ctx, sess.link.Lease.Length) // by then the session expires anyway
		defer cancel()
		if e := sess.link.Hub.Close(ctx); e == nil {
			err = s.deps.Tickets.Save(namespace.Ticket{})
		}
	}
	if sess != nil {
		sess.end()
	}
	s.prefetch.Close()
	s.workers.Wait()
	if s.cache != nil {
		s.cache.Close()
	}
	return err
}

// Info describes the namespace.
func (s *Spoke) Info() namespace.Info {
	info := s.info
	info.History = s.history.Load()
	return info
}

// Cache returns the chunk cache.
func (s *Spoke) Cache() *cache.Store { return s.cache }

// Asked returns how many bytes clients have read.
func (s *Spoke) Asked() int64 { return s.bytesRead.Load() }
