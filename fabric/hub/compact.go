package hub

import (
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// copier puts blobs that are stored already into new packs, as full as it can.
type copier struct {
	packs Packs
	blobs []storage.Blob
	bytes int // of blobs
	added int // blobs in all
}

// add keeps nothing of b's memory.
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
	if c.blobs, c.bytes = nil, 0; len(blobs) == 0 {
		return nil
	}
	return c.packs.PutFor(ctx, storage.Scrub, pack.Owner{}, blobs)
}

// compact copies what is alive in packs that hold little of it, that of many into one. A worn
// pack's locations give way to those of the copies; the next collection finds it empty.
func (c *Collector) compact(ctx context.Context, m *collect.Marker, thin []namespace.Pack) error {
	out := copier{packs: c.deps.Packs}
	for _, p := range thin {
		if err := c.copyLive(ctx, m, p, &out); err != nil {
			return fmt.Errorf("compact %s: %w", p.Key, err)
		}
	}
	return out.flush(ctx)
}

// copyLive copies the intact blobs of a pack that are alive and that the index has nowhere else.
func (c *Collector) copyLive(ctx context.Context, m *collect.Marker, p namespace.Pack, out *copier) error {
	blobs, _, err := c.verify(ctx, p, namespace.PackWorn)
	if err != nil {
		return err
	}
	c.view(func(v kv.View) {
		seen := map[storage.Ref]bool{} // uploads that raced put a blob twice; such a copy would be thin again
		blobs = slices.DeleteFunc(blobs, func(b storage.Blob) bool {
			l, ok := namespace.Locate(v, b.Ref)
			twice := seen[b.Ref]
			seen[b.Ref] = true
			return twice || ok && l.Key != p.Key || !m.Alive(namespace.SumOf(b.Ref))
		})
	})
	for _, b := range blobs {
		if err := out.add(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// Rewrite lets the next collection copy all packs that are in use now, as if they were thin.
func (c *Collector) Rewrite(ctx context.Context) error {
	end, err := c.begin()
	if err != nil {
		return err
	}
	defer end()
	for part := range slices.Chunk(c.packs(namespace.PackWhole, namespace.PackWhole), c.cfg.Batch) {
		if _, err := c.propose(ctx, &namespace.SetPacks{Packs: numbers(part), State: namespace.PackWorn}); err != nil {
			return err
		}
	}
	return nil
}
