package spoke

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/changes"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locks"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
	"github.com/spokefs/spokefs/fabric/spoke/internal/snapshot"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Spoke serves one namespace at one node, from New until Close.
type Spoke struct {
	prefetcher

	cfg   Config
	deps  Deps
	info  namespace.Info
	cache *cache.Store

	env       *env.Env
	meta      *meta.Cache       // names, attributes and rights
	observers *observers.Set    // kernels that cache them
	hub       *remote.Client    // questions and commands
	content   *content.Store    // reads
	files     *writeback.Writer // writes, flushes and parking
	quota     *quota.Bytes
	changes   *changes.Sender // changes of names, in their order
	locks     *locks.Manager
	snapshots *snapshot.Trees
	recovery  *recovery.Recoverer
	sessions  *session.Keeper // the lease and recalls

	access    atomic.Pointer[accessGrant]
	bytesRead atomic.Int64
}

// New connects to the hub, replays the journal and starts serving. It waits for the hub until ctx ends. It returns
// Unavailable in that case, and if the session or the bucket is lost during the replay. The journal then still has
// everything, and the next call continues from it.
func New(ctx context.Context, cfg Config, deps Deps) (*Spoke, error) {
	old, err := deps.Tickets.Load()
	if err != nil {
		return nil, fmt.Errorf("spoke: load session ticket: %w", err)
	}
	s := &Spoke{cfg: cfg.WithDefaults(), deps: deps}
	opened, err := s.connect(ctx, old)
	if err != nil {
		return nil, err
	}
	s.info = opened.Info
	s.Limit(namespace.Limits{}, s.info.ReadOnly)
	hasher := chunk.New(s.info.DigestKey)
	if s.cache, err = deps.OpenCache(hasher, opened.Blobs); err != nil {
		return nil, err
	}
	s.assemble(hasher)
	if err := s.start(ctx, opened, old.Epoch != 0 && opened.Ticket.Session == old.Session); err != nil {
		s.Close(ctx)
		code := fabric.CodeOf(err)
		if ctx.Err() != nil || code == fabric.Unknown || code == fabric.Fenced || errors.Is(err, storage.ErrUnavailable) {
			err = &fabric.Error{Op: "start", Code: fabric.Unavailable, Err: err}
		}
		return nil, err
	}
	return s, nil
}

// connect implements session.Connect.
func (s *Spoke) connect(ctx context.Context, old namespace.Ticket) (session.Opened, error) {
	for pause := time.Duration(0); ; {
		sent := s.deps.Boot()
		link, err := s.deps.Connector.Connect(ctx, old)
		if err == nil {
			return session.Opened{
				Hub: link.Hub, Blobs: link.Blobs, Info: link.Info, Ticket: link.Ticket,
				Lease: rights.Leased{Sent: sent, Lease: link.Lease},
			}, s.deps.Tickets.Save(link.Ticket)
		}
		if fabric.CodeOf(err) != fabric.Unavailable || !env.Backoff(ctx, &pause) {
			return session.Opened{}, fmt.Errorf("spoke: connect: %w", err)
		}
		s.deps.Slog.Debug("hub unreachable; trying again", "err", err)
	}
}

// assemble connects the parts, without any I/O. Each part refers only to earlier ones, except in the last line.
func (s *Spoke) assemble(hasher *chunk.Hasher) {
	cfg, deps := &s.cfg, &s.deps
	s.env = env.New(deps.Boot, deps.Wall, deps.Slog)
	s.env.ClusterVersion = deps.ClusterVersion
	s.env.History.Store(s.info.History)
	closed, running, held := &order.Tracker{}, jobs.New(s.env), locktable.NewCurrent()
	s.meta = meta.New(meta.Config{
		Inodes: cfg.Inodes, Entries: cfg.Entries, IdleDeltas: cfg.IdleDeltas, Page: cfg.Page,
		Backlog: cfg.Backlog, InodeCredit: cfg.InodeCredit, UploadBatch: cfg.UploadBatch,
		Linger: cfg.Linger, Quantum: cfg.Quantum, Quiet: cfg.Quiet, Idle: cfg.Idle, Shared: cfg.Shared,
	}, s.env, hasher, closed, running, held)
	s.observers = &observers.Set{Log: deps.Slog}
	var syncCopy func(context.Context) (bool, error)
	if deps.Mirror != nil {
		syncCopy = deps.Mirror.Sync
	}
	s.hub = &remote.Client{
		Env: s.env, Meta: s.meta, Journal: journaling.New(s.env, deps.Journal, s.meta, syncCopy), Chunks: s.cache,
		Observers: s.observers, Closed: closed, Jobs: running, Locks: held,
		Namespace: s.info.Name, Page: cfg.Page, MayPrefetch: s.mayPrefetch,
	}
	s.quota = quota.New(s.env, s.hub.Send, s.meta.AwaitPublishes)
	s.files = writeback.New(writeback.Config{
		Flushes: cfg.Flushes, UploadBatch: cfg.UploadBatch, UploadWindow: cfg.UploadWindow, Bundle: cfg.Bundle, Bundles: cfg.Bundles,
		Linger: cfg.Linger, Quiet: cfg.Quiet, FullWait: cfg.FullWait,
	}, s.hub, s.quota, hasher, content.Config{
		Chunking: chunk.Params(s.info.Chunking), Nodes: cfg.Nodes, Offer: deps.Offer, Sending: deps.Sending,
	})
	s.content = s.files.Content()
	s.changes = changes.New(s.files, cfg.Backlog > 0)
	s.locks = locks.New(s.files, cfg.Shared)
	catalogues := snapshot.Fetcher{Client: s.hub, Content: s.content, PrefetchOff: cfg.PrefetchMode == prefetch.Off}
	s.snapshots = snapshot.NewTrees(snapshot.Deps{
		Env: s.env, Meta: s.meta, Page: cfg.Page, Read: catalogues.Read, Prefetch: catalogues.Prefetch,
	})
	s.recovery = recovery.New(recovery.Config{Inodes: cfg.Inodes, History: deps.History, ReadOnly: s.info.ReadOnly}, s.files, hasher)
	s.sessions = session.New(s.connect, hasher, s.files, s.quota, s.locks, s.recovery)
	s.hub.FreeRemoved = s.files.FreeRemoved
}

// start begins the first session and the background work, and replays the journal. sameSession says that an earlier process has
// had that session.
func (s *Spoke) start(ctx context.Context, opened session.Opened, sameSession bool) error {
	s.startPrefetch()
	ss := s.sessions.Start(opened)
	s.hub.Locks.Table().SetContinued(sameSession)
	s.env.Go(s.files.RunFlusher)
	s.env.Go(s.hub.Journal.RunTrimmer)
	s.env.Go(s.changes.RunBatches)
	stop := context.AfterFunc(ctx, s.env.Stop) // a command that was sent waits for the hub as long as the spoke lives
	err := s.recovery.Replay(ctx, sameSession, func() { s.sessions.Listen(ss) })
	if stopped := !stop(); stopped || err != nil {
		return cmp.Or(err, ctx.Err())
	}
	return nil
}

// Info describes the namespace.
func (s *Spoke) Info() namespace.Info {
	info := s.info
	info.History = s.env.History.Load()
	return info
}

// Cache returns the chunk cache.
func (s *Spoke) Cache() *cache.Store { return s.cache }

// Asked returns how many bytes clients have read.
func (s *Spoke) Asked() int64 { return s.bytesRead.Load() }

// FlushAll publishes everything that is dirty now.
func (s *Spoke) FlushAll(ctx context.Context) error { return s.files.FlushAll(ctx) }

// Usage asks the hub how much the namespace holds.
func (s *Spoke) Usage(ctx context.Context) (fabric.Usage, error) {
	return s.hub.Usage(ctx, fabric.RootIno)
}

// ClaimsClients reports whether the hub supports ClaimClient.
func (s *Spoke) ClaimsClients() bool { return s.env.ClusterHas(feature.SiteClients) }

// ClaimClient makes this node the one that serves an NFS client. It fails with Precondition if the client has gone on to
// another node. ctx ends only the wait for a lease, since nobody would release a claim whose outcome is unknown.
func (s *Spoke) ClaimClient(ctx context.Context, client fabric.SiteClient) (fabric.ClientClaim, error) {
	return s.hub.ClaimClient(ctx, client)
}
