package snapshot

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/storage"
)

// Hub is what a Fetcher needs of remote.Client.
type Hub interface {
	Refetch(ctx context.Context, limit time.Duration, call func() error) error
}

// Fetcher reads catalogues through the chunk cache. Its methods are the functions of Deps.
type Fetcher struct {
	*env.Env
	Hub         Hub
	Chunks      *cache.Store
	Content     *content.Store
	PrefetchOff bool
	MayPrefetch func() error // as in spoke.Deps
}

// Read is Deps.Read.
func (f Fetcher) Read(ctx context.Context, c *namespace.Content, p []byte, off int64) error {
	return f.Content.Read(ctx, &content.Version{Base: *c, Size: c.Size}, p, off, storage.Demand, nil)
}

// Prefetch is Deps.Prefetch. It spares lookups the wait for one chunk after another, but leaves out tables that would take more
// than a quarter of the cache.
func (f Fetcher) Prefetch(path string, c *namespace.Content, end int64, parts func(size int64) []content.Range) {
	if f.PrefetchOff || end > f.Chunks.Stats().Limit/4 || f.MayPrefetch() != nil {
		return
	}
	f.Go(func() {
		err := f.Hub.Refetch(f.Ctx, damagePause, func() error {
			if err := f.Content.FetchManifests(f.Ctx, storage.Prefetch, []content.Range{{Content: c, Len: end}}); err != nil {
				return err
			}
			return f.fill(parts(catalogueRequest))
		})
		if err != nil && f.Ctx.Err() == nil {
			f.Log.Info("a catalogue will be fetched as it is read", "path", path, "err", err)
		}
	})
}

func (f Fetcher) fill(parts []content.Range) error {
	requests, ctx := errgroup.WithContext(f.Ctx)
	requests.SetLimit(catalogueRequests)
	for _, part := range parts {
		if ctx.Err() != nil {
			break
		}
		requests.Go(func() error {
			refs, err := f.Content.Refs(ctx, storage.Prefetch, part.Content, part.Off, part.Len, nil)
			if err == nil {
				_, err = f.Chunks.FillRuns(ctx, cache.FillOptions{Class: storage.Prefetch}, refs, f.Content.Runs(refs, part))
			}
			return err
		})
	}
	return requests.Wait()
}
