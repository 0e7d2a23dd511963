package spoke

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Spoke serves one namespace at one node, from New until Close. Its own methods move content: they read, write, clone and
// flush. The parts below do the rest. Each refers only to earlier ones, and to the functions that newSpoke gives it.
type Spoke struct {
	coherentState
	prefetcher

	snapshots snapshotTrees
	flusher   flusher
	bytesRead atomic.Int64
	// diskRefused is when a full disk last made a write fail.
	diskRefused atomic.Pointer[fabric.Instant]

	markers  *dirtyMarkers
	commands *commandSender
	quota    *byteQuotas
	deferrer *deferrer
	parker   *parker
	locks    *lockManager
	recalls  *recaller
	recovery *recoverer
	sessions *sessionManager
}

// newSpoke connects the parts of a spoke, without any I/O.
func newSpoke(cfg Config, deps Deps) *Spoke {
	s := &Spoke{
		coherentState: coherentState{
			env:       env{cfg: cfg, deps: deps, journal: deps.Journal, trimWanted: make(chan struct{}, 1)},
			observers: observers{log: deps.Slog},
			clock:     hubClock{wall: deps.Wall},
			inflight:  newInflight(),
			dirty:     map[fabric.Ino]*inode{},
			deferred:  opQueue{lastOf: map[fabric.Ino]uint64{}, followers: map[fabric.Ino][]uint64{}, kick: make(chan struct{}, 1)},
			verifier:  uint64(deps.Wall().UnixNano()),
		},
		snapshots: snapshotTrees{pages: catalogue.NewCache(cataloguePages)},
		flusher: flusher{
			kick:      make(chan struct{}, 1),
			chunking:  make(chan struct{}, cfg.Flushes),
			following: make(chan struct{}, cfg.Flushes),
			inlining:  make(chan struct{}, 4*publishSlots),
		},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())

	state := &s.coherentState
	s.prefetcher.coherentState = state
	s.markers = &dirtyMarkers{coherentState: state, byIno: map[fabric.Ino]*dirtyMarker{}}
	s.commands = &commandSender{coherentState: state, markers: s.markers}
	s.quota = &byteQuotas{env: &s.env, commands: s.commands}
	s.deferrer = &deferrer{
		coherentState: state, flusher: &s.flusher, markers: s.markers, commands: s.commands,
		delegated: map[fabric.Ino]fabric.Instant{}, inodeQuota: inodeQuotas{}, requests: recent[requestKey, bool]{limit: 64 << 10},
		removals: removalRun{ahead: map[fabric.Ino]fabric.Ino{}},
		staged:   map[fabric.Ino]*stagedPublish{}, unloaded: map[fabric.Ino]*file{},
	}
	s.parker = &parker{coherentState: state, commands: s.commands, upload: s.upload, putNow: s.putNow}
	s.locks = &lockManager{coherentState: state, flusher: &s.flusher, flushFile: s.flushFile, current: locktable.New()}
	s.locks.cached = &lockCache{
		coherentState: state, commands: s.commands,
		files: map[lockedFileKey]*lockedFile{}, contended: recent[fabric.Ino, contention]{limit: maxCachedLocks},
	}
	s.locks.lostHolders = &s.commands.lostHolders
	s.recalls = &recaller{coherentState: state, markers: s.markers, locks: s.locks, flushFile: s.flushFile}
	s.recovery = &recoverer{
		coherentState: state, flusher: &s.flusher, markers: s.markers, commands: s.commands,
		deferrer: s.deferrer, parker: s.parker, recalls: s.recalls, writes: s,
	}
	s.sessions = &sessionManager{coherentState: state, quota: s.quota, locks: s.locks, recalls: s.recalls, recovery: s.recovery}

	s.meta = newMetaCache(&cfg, deps.Boot, s.recalls.evictInodesLocked)
	s.deferrer.evictLocked = s.recalls.evictLocked
	s.afterNewTerm = s.sessions.confirmTerm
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
	link, sent, err := s.sessions.connect(ctx, old)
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
		Busy: func() bool { return len(s.flusher.chunking)+len(s.flusher.following) > 0 }, Store: s.putBlobs, Go: s.workers.Go})
	s.startPrefetch()
	ss := s.sessions.startSession(link, sent)
	s.locks.table().SetContinued(old.Epoch != 0 && link.Ticket.Session == old.Session)
	s.workers.Go(s.runFlusher)
	s.workers.Go(s.runTrimmer)
	s.workers.Go(s.deferrer.runReintegration)
	stop := context.AfterFunc(ctx, s.cancel) // a command that was sent waits for the hub as long as the spoke lives
	err = s.recovery.replay(ctx, ss, old.Epoch != 0 && link.Ticket.Session == old.Session)
	if stopped := !stop(); stopped || err != nil {
		s.Close(ctx)
		err = cmp.Or(err, ctx.Err())
		code := fabric.CodeOf(err)
		if ctx.Err() != nil || code == fabric.Unknown || code == fabric.Fenced || errors.Is(err, storage.ErrUnavailable) {
			err = &fabric.Error{Op: "start", Code: fabric.Unavailable, Err: err}
		}
		return nil, err
	}
	s.deferrer.began = deps.Boot()
	return s, nil
}

// Close flushes dirty data for as long as ctx lasts, ends the session and stops serving.
func (s *Spoke) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.cancel) // a call that waits for the hub may hold a lock that a flush needs
	defer stop()
	err := s.FlushAll(ctx)
	if err == nil {
		err = s.markers.clearAll(ctx)
	}
	s.locks.reportKept(ctx)
	s.cancel()
	s.mu.Lock()
	sess := s.sess
	s.mu.Unlock()
	if sess != nil && err == nil && !s.locks.table().OutlivesProcess() {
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
