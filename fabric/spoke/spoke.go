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
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parts"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
	"github.com/spokefs/spokefs/fabric/spoke/internal/snapshot"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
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
	parts     *parts.Parts
	content   *content.Store // reads
	snapshots *snapshot.Trees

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

// assemble connects the parts, without any I/O.
func (s *Spoke) assemble(hasher *chunk.Hasher) {
	cfg, deps := &s.cfg, &s.deps
	s.env = env.New(deps.Boot, deps.Wall, deps.Slog)
	if deps.ClusterVersion != nil {
		s.env.Has = func(f feature.Feature) bool { return feature.Has(deps.ClusterVersion(), f) }
	}
	s.env.History.Store(s.info.History)
	outside := parts.Deps{
		Env: s.env, Hasher: hasher, Chunks: s.cache, Journal: deps.Journal, Connect: s.connect, MayPrefetch: s.mayPrefetch,
		Sending: deps.Sending,
	}
	if deps.FailKeptOpens != nil {
		outside.FailKeptOpens = func(ino fabric.Ino) { deps.FailKeptOpens(s.info.ID, ino) }
	}
	if deps.Mirror != nil {
		outside.SyncCopy = deps.Mirror.Sync
	}
	s.parts = parts.Assemble(parts.Config{
		Namespace: s.info.Name,
		Meta: meta.Config{
			Inodes: cfg.Inodes, Entries: cfg.Entries, IdleDeltas: cfg.IdleDeltas, Page: cfg.Page,
			Backlog: cfg.Backlog, InodeCredit: cfg.InodeCredit, UploadBatch: cfg.UploadBatch,
			Linger: cfg.Linger, Quantum: cfg.Quantum, Quiet: cfg.Quiet, Idle: cfg.Idle, Shared: cfg.Shared,
		},
		Uploads: upload.Config{
			Batch: cfg.UploadBatch, Window: cfg.UploadWindow, Bundle: cfg.Bundle, Bundles: cfg.Bundles,
			Quiet: cfg.Quiet, Flushes: cfg.Flushes,
		},
		Writes: writeback.Config{Linger: cfg.Linger, FullWait: cfg.FullWait},
		Content: content.Config{
			Chunking: chunk.Params(s.info.Chunking), Nodes: cfg.Nodes, Offer: deps.Offer, AskRegistrar: deps.AskRegistrar,
		},
		Recovery: recovery.Config{Inodes: cfg.Inodes, History: deps.History, ReadOnly: s.info.ReadOnly},
	}, outside)
	s.content = s.parts.Content
	catalogues := snapshot.Fetcher{
		Env: s.env, Hub: s.parts.Hub, Chunks: s.cache, Content: s.content,
		PrefetchOff: cfg.PrefetchMode == prefetch.Off, MayPrefetch: s.mayPrefetch,
	}
	s.snapshots = snapshot.NewTrees(snapshot.Deps{
		Env: s.env, Meta: s.parts.Meta, Page: cfg.Page, Read: catalogues.Read, Prefetch: catalogues.Prefetch,
		Access: s.parts.Hub.Access, Records: cfg.Inodes,
	})
}

// start begins the first session and the background work, and replays the journal. sameSession says that an earlier process has
// had that session.
func (s *Spoke) start(ctx context.Context, opened session.Opened, sameSession bool) error {
	s.startPrefetch()
	s.keepVersions()
	ss := s.parts.Sessions.Start(opened)
	s.parts.Held.Table().SetContinued(sameSession)
	s.env.Go(s.parts.Files.RunFlusher)
	s.env.Go(s.parts.Journal.RunTrimmer)
	s.env.Go(s.parts.Changes.RunBatches)
	stop := context.AfterFunc(ctx, s.env.Stop) // a command that was sent waits for the hub as long as the spoke lives
	err := s.parts.Recovery.Replay(ctx, sameSession, func() { s.parts.Sessions.Listen(ss) })
	stopped := !stop()
	if stopped || err != nil {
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
func (s *Spoke) FlushAll(ctx context.Context) error { return s.parts.Files.FlushAll(ctx) }

// Usage asks the hub how much the namespace holds.
func (s *Spoke) Usage(ctx context.Context) (fabric.Usage, error) {
	return s.parts.Hub.Usage(ctx, fabric.RootIno)
}

// ClaimClient makes this node the one that serves an NFS client. It fails with Precondition if the client has gone on to
// another node. ctx ends only the wait for a lease, since nobody would release a claim whose outcome is unknown.
func (s *Spoke) ClaimClient(ctx context.Context, client fabric.SiteClient) (fabric.ClientClaim, error) {
	return s.parts.Hub.ClaimClient(ctx, client)
}
