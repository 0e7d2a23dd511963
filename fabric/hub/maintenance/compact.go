package maintenance

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// copier copies stored blobs into new packs that are as full as possible.
type copier struct {
	packs group.Packs
	blobs []storage.Blob
	bytes int // in blobs
	added int // blobs in total
}

// add queues a copy of b.
func (c *copier) add(ctx context.Context, b storage.Blob) error {
	c.added++
	b.Data = slices.Clone(b.Data)
	c.blobs, c.bytes = append(c.blobs, b), c.bytes+len(b.Data)
	if c.bytes < packLoad && len(c.blobs) < storage.MaxBatch {
		return nil
	}
	return c.flush(ctx)
}

func (c *copier) flush(ctx context.Context) error {
	blobs := c.blobs
	c.blobs, c.bytes = nil, 0
	if len(blobs) == 0 {
		return nil
	}
	return c.packs.PutFor(ctx, storage.Scrub, pack.Owner{}, blobs)
}

// compact copies the live blobs of thin packs into shared new ones. The index then prefers the copies, so the next
// collection finds the old packs empty.
func (c *Collector) compact(ctx context.Context, m *collect.Marker, thin []namespace.Pack) error {
	const leastShare = 16 // each worker leaves one pack that is not full
	share := max((len(thin)+c.cfg.Markers-1)/c.cfg.Markers, leastShare)
	workers, ctx := errgroup.WithContext(ctx)
	for part := range slices.Chunk(thin, share) {
		workers.Go(func() error { return c.compactInOrder(ctx, m, part) })
	}
	return workers.Wait()
}

func (c *Collector) compactInOrder(ctx context.Context, m *collect.Marker, thin []namespace.Pack) error {
	out := copier{packs: c.deps.Packs}
	for _, p := range thin {
		if err := c.copyLive(ctx, m, p, &out); err != nil {
			return fmt.Errorf("compact %s: %w", p.Key, err)
		}
	}
	return out.flush(ctx)
}

// copyLive copies a pack's live, intact blobs that the index has in no other pack.
func (c *Collector) copyLive(ctx context.Context, m *collect.Marker, p namespace.Pack, out *copier) error {
	blobs, _, err := c.verify(ctx, p, namespace.PackWorn, make([]byte, p.Size))
	if err != nil {
		return err
	}
	c.view(func(v kv.View) {
		seen := map[storage.Ref]bool{} // racing uploads can store a blob twice, and copying both would make a thin pack again
		blobs = slices.DeleteFunc(blobs, func(b storage.Blob) bool {
			l, ok := namespace.Locate(v, b.Ref)
			twice := seen[b.Ref]
			seen[b.Ref] = true
			isInOtherPack := ok && l.Key != p.Key
			return twice || isInOtherPack || !m.Alive(namespace.SumOf(b.Ref))
		})
	})
	for _, b := range blobs {
		if err := out.add(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// Rewrite makes the next collection copy every pack that is in use now, as if it were thin.
func (c *Collector) Rewrite(ctx context.Context) error {
	end, err := c.begin(&c.inspecting)
	if err != nil {
		return err
	}
	defer end()
	v, done := c.deps.State.View()
	defer done()
	for part := range packBatches(v, c.cfg.Batch, inState(namespace.PackWhole)) {
		if _, err := c.propose(ctx, &namespace.SetPacks{Packs: numbers(part), State: namespace.PackWorn}); err != nil {
			return err
		}
	}
	return nil
}
