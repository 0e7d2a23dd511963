package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// Reap deletes what was condemned long enough ago (5 to 7). It may stop anywhere and go on later,
// at any node: the intent is in the log, and a key is forgotten only when the bucket says it is gone.
func (c *Collector) Reap(ctx context.Context) error {
	end, err := c.begin()
	if err != nil {
		return err
	}
	defer end()
	if c.deps.Renewed() <= c.heard {
		return nil // a session may not have heard of it
	}
	var due, going []namespace.Pack
	var doomed bool
	c.view(func(v kv.View) {
		if namespace.Restored(v) != 0 {
			return // later changes may come back, and name what the backup did not
		}
		last, rules := namespace.GetCollection(v), c.rules(v)
		if last.Stage == namespace.Sweeping && c.since(last.Since) >= c.cfg.Orphan {
			for range namespace.Doomed(v) {
				doomed = true
				break
			}
		}
		for p := range namespace.Packs(v) {
			switch collect.Judge(rules, last, c.now(), &p, collect.Use{}) {
			case collect.Delete:
				due = append(due, p)
			case collect.Finish:
				going = append(going, p)
			}
		}
	})
	for part := range slices.Chunk(due, c.cfg.Batch) {
		if _, err := c.propose(ctx, &namespace.DeletePacks{Packs: numbers(part)}); err != nil {
			return err
		}
	}
	if going = append(going, due...); len(going) == 0 && !doomed {
		return nil
	}
	if err := c.forget(ctx, doomed); err != nil {
		return err
	}
	return c.remove(ctx, going)
}

func numbers(packs []namespace.Pack) []uint64 {
	out := make([]uint64, len(packs))
	for i := range packs {
		out[i] = packs[i].Number
	}
	return out
}

// forget takes what is in packs that go, and doomed nodes if their time has come, out of the index.
func (c *Collector) forget(ctx context.Context, doomed bool) error {
	v, done := c.deps.State.View()
	defer done()
	going := map[uint64]bool{}
	for p := range namespace.Packs(v) {
		if p.State == namespace.PackDeleting {
			going[p.Number] = true
		}
	}
	return c.batches(func(yield func(namespace.Sum) bool) {
		if len(going) > 0 {
			for b := range namespace.Index(v) {
				if going[b.Pack] && !yield(b.Sum) {
					return
				}
			}
		}
		for s := range namespace.Doomed(v) {
			if doomed && !yield(s) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		for i := range s {
			collect.Forget(c.deps.Marks, s[i])
		}
		_, err := c.propose(ctx, &namespace.Forget{Blobs: s})
		return err
	})
}

// remove deletes objects and forgets the keys of those that are gone.
func (c *Collector) remove(ctx context.Context, packs []namespace.Pack) error {
	for part := range slices.Chunk(packs, c.cfg.Batch) {
		var gone []namespace.Pack
		var failed error
		for _, p := range part {
			if err := c.delete(ctx, p.Key); err != nil {
				failed = err // the others go all the same
				continue
			}
			gone = append(gone, p)
		}
		if _, err := c.propose(ctx, &namespace.DropPacks{Packs: numbers(gone)}); err != nil {
			return err
		}
		if len(gone) > 0 {
			c.deps.Slog.Info("garbage deleted", "packs", len(gone))
		}
		if failed != nil {
			return failed
		}
	}
	return nil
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
		err = fmt.Errorf("pack %s is there after it was deleted: %w", key, storage.ErrUnavailable)
	}
	return err
}

// packs lists, by their numbers, those whose state is from first to last.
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

// Confirm ends the caution after a restore. The packs that the lost hub wrote after its backup are
// registered as uploads that nobody finished, so that they go as those do.
func (c *Collector) Confirm(ctx context.Context, anywhere Log) error {
	restored := false
	c.view(func(v kv.View) { restored = namespace.Restored(v) != 0 })
	if !restored {
		return nil
	}
	for o, err := range c.deps.Bucket.List(ctx, c.deps.Prefix+"/", "") {
		known := false
		c.view(func(v kv.View) { _, known = namespace.FindPack(v, o.Key) })
		if err == nil && !known && pack.IsKey(o.Key) {
			_, err = own(ctx, anywhere, c.deps.Wall(), &namespace.PackBegin{Key: o.Key})
		}
		if err != nil {
			return err
		}
	}
	_, err := own(ctx, anywhere, c.deps.Wall(), &namespace.Confirm{})
	return err
}
