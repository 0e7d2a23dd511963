package maintenance

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// Reap deletes the packs that were condemned long enough ago. It can stop anywhere and continue later at any node,
// because the intent is logged first and a key is forgotten only once the bucket says that it is gone.
func (c *Collector) Reap(ctx context.Context) error {
	end, err := c.begin(&c.collecting)
	if err != nil {
		return err
	}
	defer end()
	if int64(c.deps.Renewed()) <= c.condemnedAt.Load() {
		return nil // a session may not know of the condemnation yet
	}
	if restored, err := c.logDeletions(ctx); restored || err != nil {
		return err
	}
	v, done := c.deps.State.View() // one view, so that no pack is dropped whose blobs are still in the index
	defer done()
	if err := c.dropFromIndex(ctx, v); err != nil {
		return err
	}
	return c.remove(ctx, packBatches(v, c.cfg.Batch, inState(namespace.PackDeleting)))
}

// logDeletions logs the deletion of the packs whose grace period is over. It does nothing after a restore, because recovered
// changes may reference packs that the backup did not.
func (c *Collector) logDeletions(ctx context.Context) (restored bool, _ error) {
	v, done := c.deps.State.View()
	defer done()
	if namespace.Restored(v) != 0 {
		return true, nil
	}
	last, rules, now := namespace.GetCollection(v), c.rules(v), c.now()
	isDue := func(p *namespace.Pack) bool {
		return collect.Judge(rules, last, now, p, collect.Use{}) == collect.Delete
	}
	for part := range packBatches(v, c.cfg.Batch, isDue) {
		if _, err := c.propose(ctx, &namespace.DeletePacks{Packs: numbers(part)}); err != nil {
			return false, err
		}
	}
	return false, nil
}

func numbers(packs []namespace.Pack) []uint64 {
	out := make([]uint64, len(packs))
	for i := range packs {
		out[i] = packs[i].Number
	}
	return out
}

// dropFromIndex removes from the index the blobs of packs that are being deleted, and the manifest nodes logged as garbage
// once their grace period is over.
func (c *Collector) dropFromIndex(ctx context.Context, v kv.View) error {
	listed := numbers(firstPacks(v, 0, c.packsInMemory(), inState(namespace.PackDeleting)))
	isGoing := func(number uint64) bool {
		at, found := slices.BinarySearch(listed, number)
		if at < c.packsInMemory() {
			return found
		}
		p, ok := namespace.GetPack(v, number) // the list ends before it
		return ok && p.State == namespace.PackDeleting
	}
	last := namespace.GetCollection(v)
	doomed := last.Stage == namespace.Sweeping && c.since(last.Since) >= c.cfg.Orphan
	return c.batches(func(yield func(namespace.Sum) bool) {
		if len(listed) > 0 {
			for b := range namespace.Index(v) {
				if isGoing(b.Pack) && !yield(b.Sum) {
					return
				}
			}
		}
		for s := range namespace.Doomed(v) {
			if !doomed || !yield(s) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		_, err := c.propose(ctx, &namespace.Forget{Blobs: s})
		return err
	})
}

// remove deletes objects and forgets the keys of those that are gone. One that the bucket refuses to delete holds up no other.
func (c *Collector) remove(ctx context.Context, batches iter.Seq[[]namespace.Pack]) (failed error) {
	for part := range batches {
		var gone []namespace.Pack
		for i, err := range c.deleteAll(ctx, part) {
			if err != nil {
				failed = err
				continue
			}
			gone = append(gone, part[i])
		}
		if _, err := c.propose(ctx, &namespace.DropPacks{Packs: numbers(gone)}); err != nil {
			return err
		}
		if len(gone) > 0 {
			c.deps.Slog.Info("garbage deleted", "packs", len(gone))
		}
		if len(gone) == 0 && errors.Is(failed, storage.ErrUnavailable) { // an outage, and no refusal
			break
		}
	}
	return failed
}

// deleteAll returns the outcome for each pack.
func (c *Collector) deleteAll(ctx context.Context, packs []namespace.Pack) []error {
	errs := make([]error, len(packs))
	var deletes errgroup.Group
	deletes.SetLimit(c.cfg.Requests)
	for i, p := range packs {
		deletes.Go(func() error {
			errs[i] = c.delete(ctx, p.Key)
			return nil
		})
	}
	_ = deletes.Wait() // errs has the errors
	return errs
}

func (c *Collector) delete(ctx context.Context, key string) error {
	if err := c.deps.Bucket.Delete(ctx, key); err != nil {
		return err
	}
	_, err := c.deps.Bucket.Size(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("pack %s still exists after deletion: %w", key, storage.ErrUnavailable)
	}
	return err
}

// packs returns the packs whose state is between first and last, ordered by number.
func (c *Collector) packs(first, last namespace.PackState) (out []namespace.Pack) {
	c.view(func(v kv.View) {
		for p := range namespace.Packs(v) {
			if p.State >= first && p.State <= last {
				out = append(out, p)
			}
		}
	})
	return out
}

// Confirm re-enables deletion after a restore. It adopts the packs that the lost hub wrote after its backup.
func (c *Collector) Confirm(ctx context.Context, anywhere group.Log) error {
	restored := false
	c.view(func(v kv.View) { restored = namespace.Restored(v) != 0 })
	if !restored {
		return nil
	}
	if err := c.Adopt(ctx, anywhere); err != nil {
		return err
	}
	_, err := group.Propose(ctx, anywhere, c.deps.Wall(), &namespace.Confirm{})
	return err
}

// Adopt registers the bucket's unknown packs as unfinished uploads, so that they are collected like those.
func (c *Collector) Adopt(ctx context.Context, anywhere group.Log) error {
	var unknown []namespace.Op
	register := func() (err error) {
		if len(unknown) > 0 {
			_, err = group.Propose(ctx, anywhere, c.deps.Wall(), unknown...)
		}
		unknown = nil
		return err
	}
	for o, err := range c.deps.Bucket.List(ctx, c.deps.Prefix+"/", "") {
		if err != nil {
			return err
		}
		known := false
		c.view(func(v kv.View) { _, known = namespace.FindPack(v, o.Key) })
		if !known && pack.IsKey(o.Key) {
			unknown = append(unknown, &namespace.PackBegin{Key: o.Key})
		}
		if len(unknown) == adoptBatch {
			if err := register(); err != nil {
				return err
			}
		}
	}
	return register()
}

// adoptBatch is how many packs one command registers.
const adoptBatch = min(256, namespace.MaxOps)
