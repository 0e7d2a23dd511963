package maintenance

import (
	"context"
	"errors"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Collect marks the live blobs and condemns the packs without any. It continues a collection that this node left while
// marking. It returns Precondition while the last collection's garbage still waits to be deleted.
func (c *Collector) Collect(ctx context.Context) (err error) {
	end, err := c.begin(&c.collecting)
	if err != nil {
		return err
	}
	defer end()
	defer func() {
		if damaged(err) { // the manifest may stop being needed, which only a new collection would notice
			collect.Abandon(c.marks)
		}
	}()
	gen, err := c.beginOrResume(ctx)
	if err != nil {
		return err
	}
	c.beganGen.Store(gen)
	if err := c.releaseStalePins(ctx); err != nil {
		return err
	}
	if err := c.markRoots(ctx, collect.ForCollection, abortMarking); err != nil {
		return err
	}
	if err := c.markTouched(ctx); err != nil {
		return err
	}
	m := collect.ForCollection.Marker(c.marks)
	// An earlier attempt may have listed a node whose parent has been referenced since. That parent is marked now, so it
	// would never be listed, and no conflict would save the node.
	if err := c.unlogLive(ctx, m, gen); err != nil {
		return err
	}
	if err := c.logGarbage(ctx, m, gen); err != nil {
		return err
	}
	if err := c.sweep(ctx, m, gen); err != nil {
		return err
	}
	if err := c.condemn(ctx, m, gen); err != nil {
		return err
	}
	if err := c.forgetUnneeded(ctx, m); err != nil {
		return err
	}
	return c.forgetDeletedPacks(ctx)
}

// beginOrResume returns the number of the collection to work on.
func (c *Collector) beginOrResume(ctx context.Context) (gen uint64, err error) {
	if collect.Resumable(c.marks, c.collection()) {
		if err := c.deps.Log.Barrier(ctx); err != nil { // so that the view has all that the earlier attempt proposed
			return 0, err
		}
	}
	if last := c.collection(); collect.Resumable(c.marks, last) {
		c.deps.Slog.Info("continuing an interrupted garbage collection", "collection", last.Gen)
		return last.Gen, nil
	}
	began, err := c.propose(ctx, &namespace.MarkBegin{})
	if err != nil {
		return 0, err
	}
	now := c.collection()
	if now.Gen != began.Epoch {
		return 0, &fabric.Error{Op: "collect", Code: fabric.Precondition} // another leader has begun one
	}
	collect.Begin(c.marks, now)
	return now.Gen, nil
}

// forgetUnneeded drops the stored children of manifest nodes that are not live.
func (c *Collector) forgetUnneeded(ctx context.Context, m *collect.Marker) error {
	return c.batches(m.Unneeded(), func(nodes []namespace.Sum) error {
		c.repairing.Lock() // a survey relies on those that it has stored
		defer c.repairing.Unlock()
		for _, s := range nodes {
			collect.Forget(c.marks, s)
		}
		return ctx.Err()
	})
}

// logGarbage logs the unmarked manifest nodes as garbage.
func (c *Collector) logGarbage(ctx context.Context, m *collect.Marker, gen uint64) error {
	v, done := c.deps.State.View()
	defer done()
	return c.batches(func(yield func(namespace.Sum) bool) {
		for b, alive := range m.Index(v) {
			if !alive && b.Kind == storage.Node && !yield(b.Sum) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		_, err := c.propose(ctx, &namespace.Doom{Gen: gen, Nodes: s})
		return err
	})
}

// batches passes what all yields to f, in slices that fit into one command.
func (c *Collector) batches(all func(yield func(namespace.Sum) bool), f func(s []namespace.Sum) error) (err error) {
	var s []namespace.Sum
	all(func(x namespace.Sum) bool {
		s = append(s, x)
		if len(s) == c.cfg.Batch {
			err, s = f(s), nil
		}
		return err == nil
	})
	if err == nil && len(s) > 0 {
		err = f(s)
	}
	return err
}

// sweep makes the logged garbage final. A manifest node that was referenced again meanwhile is live, and so is
// everything below it, so those are taken off the list first.
func (c *Collector) sweep(ctx context.Context, m *collect.Marker, gen uint64) error {
	for range c.cfg.Rounds {
		_, err := c.propose(ctx, &namespace.Sweep{Gen: gen})
		if !errors.Is(err, fabric.Precondition) {
			return err
		}
		if last := c.collection(); last.Gen != gen || last.Stage != namespace.Marking {
			if last.Gen == gen {
				return nil // our proposal was applied twice
			}
			return err // another leader has begun a collection
		}
		if err := c.markTouched(ctx); err != nil {
			return err
		}
		if err := c.unlogLive(ctx, m, gen); err != nil {
			return err
		}
	}
	return &fabric.Error{Op: "collect", Code: fabric.Unavailable, Err: errors.New("garbage keeps being referenced again")}
}

func (c *Collector) unlogLive(ctx context.Context, m *collect.Marker, gen uint64) error {
	v, done := c.deps.State.View()
	defer done()
	return c.batches(func(yield func(namespace.Sum) bool) {
		for s := range namespace.Doomed(v) {
			if m.Alive(s) && !yield(s) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		_, err := c.propose(ctx, &namespace.Spare{Gen: gen, Nodes: s})
		return err
	})
}

// condemn takes packs without live blobs out of use, and compacts the thin ones.
func (c *Collector) condemn(ctx context.Context, m *collect.Marker, gen uint64) error {
	v, done := c.deps.State.View()
	done = sync.OnceFunc(done)
	defer done()
	uses := c.countUses(usesOfCollection, m, v)
	defer uses.clear()
	last, rules, now := namespace.GetCollection(v), c.rules(v), c.now()
	hasFate := func(fate collect.Fate) func(*namespace.Pack) bool {
		return func(p *namespace.Pack) bool { return collect.Judge(rules, last, now, p, uses.get(p.Number)) == fate }
	}
	dead := 0
	for part := range packBatches(v, c.cfg.Batch, hasFate(collect.Condemn)) {
		if _, err := c.propose(ctx, &namespace.Condemn{Gen: gen, Packs: numbers(part)}); err != nil {
			return err
		}
		dead += len(part)
	}
	c.condemnedAt.Store(int64(c.deps.Boot()))
	thin := firstPacks(v, 0, c.packsInMemory(), hasFate(collect.Compact))
	done() // compacting may take days
	c.deps.Slog.Info("garbage found", "collection", gen, "packs", dead, "thin", len(thin))
	for {
		if err := c.compact(ctx, m, thin); err != nil || len(thin) < c.packsInMemory() {
			return err
		}
		next := thin[len(thin)-1].Number + 1
		c.view(func(v kv.View) { thin = firstPacks(v, next, c.packsInMemory(), hasFate(collect.Compact)) }) // new packs are Young
	}
}

func (c *Collector) rules(v kv.View) collect.Rules {
	return collect.Rules{Orphan: c.cfg.Orphan, Thin: c.cfg.Thin, Backup: namespace.OldestBackup(v)}
}
