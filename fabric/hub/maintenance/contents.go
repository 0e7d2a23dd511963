package maintenance

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// A missing pack takes its index with it, and the state cannot be searched by pack. So the leader copies the list of each
// pack's blobs to its scratch space. Without that list, Heal has to survey the namespace.

// keyContents is followed by a pack's key, which unlike its number is not used again after a restore. Package collect has
// the other keys of the scratch space.
const keyContents = 'i'

// listedPerMarker limits the packs that each of Config.Markers goroutines lists in one call. At 20 ms each, that is a third of a Look.
const listedPerMarker = 1024

func contentsKey(p *namespace.Pack) []byte { return append([]byte{keyContents}, p.Key...) }

// ListNewPacks copies the lists of the packs that were finished since the last call.
func (c *Collector) ListNewPacks(ctx context.Context) error {
	end, err := c.begin(&c.repairing)
	if err != nil {
		return err
	}
	defer end()
	due, next := c.unlistedPacks()
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(c.cfg.Markers)
	for _, p := range due {
		if ctx.Err() != nil {
			return cmp.Or(reads.Wait(), ctx.Err())
		}
		reads.Go(func() error {
			_, err := c.contents(ctx, &p)
			return unlessDamaged(err) // scrub reports that
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	c.listing = next
	return nil
}

// listingState is how far ListNewPacks has come.
type listingState struct {
	next       uint64   // the first pack that it has not seen
	unfinished []uint64 // earlier packs that were still being written
}

// unlistedPacks returns the next packs to list, and the state after them.
func (c *Collector) unlistedPacks() (due []namespace.Pack, after listingState) {
	after.next = c.listing.next
	seen := 0
	consider := func(p namespace.Pack) {
		switch p.State {
		case namespace.PackOpen:
			after.unfinished = append(after.unfinished, p.Number)
		case namespace.PackWhole, namespace.PackWorn:
			if _, listed := c.marks.Get(contentsKey(&p)); !listed {
				due = append(due, p)
			}
		}
	}
	c.view(func(v kv.View) {
		for _, number := range c.listing.unfinished {
			if p, ok := namespace.GetPack(v, number); ok {
				consider(p)
			}
		}
		for p := range namespace.PacksFrom(v, after.next) {
			seen++
			if seen > c.cfg.MaxListed || len(due) >= listedPerMarker*c.cfg.Markers {
				return
			}
			consider(p)
			after.next = p.Number + 1
		}
	})
	return due, after
}

// contents returns a pack's blobs, from the scratch space or else from its index.
func (c *Collector) contents(ctx context.Context, p *namespace.Pack) (refs []storage.Ref, err error) {
	list, ok := c.marks.Get(contentsKey(p))
	if !ok {
		entries, err := pack.ReadIndex(ctx, c.deps.Bucket, p.Key, p.Size)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			list = e.Ref.Append(list)
		}
		c.marks.Set(contentsKey(p), list)
	}
	for encoded := range slices.Chunk(list, storage.RefLen) {
		ref, _ := storage.DecodeRef(encoded)
		refs = append(refs, ref)
	}
	return refs, nil
}

// forgetDeletedPacks drops the lists of packs that this or another leader has deleted.
func (c *Collector) forgetDeletedPacks(ctx context.Context) error {
	for key := range c.marks.Scan([]byte{keyContents}, []byte{keyContents + 1}) {
		if ctx.Err() != nil {
			break
		}
		c.view(func(v kv.View) {
			if _, exists := namespace.FindPack(v, string(key[1:])); !exists {
				c.marks.Delete(key)
			}
		})
	}
	return ctx.Err()
}
