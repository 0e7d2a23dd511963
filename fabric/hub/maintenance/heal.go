package maintenance

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
)

// healState is what the collector remembers about bad packs, so that it reads the index once when a pack goes bad
// rather than each time it asks the spokes. A new leader builds it again.
type healState struct {
	packs []uint64 // that were bad at the survey
	gen   uint64   // the collection at that time; the next may find that files are gone
	// wanted are the live blobs in bad packs, in the order in which they are requested. Nothing below the manifest
	// nodes in unread has been examined.
	wanted []storage.Ref
	unread map[storage.Ref]bool
	seen   map[storage.Ref]bool // blobs that were ever in wanted
	files  []string             // paths that need the packs, at most maxNamed
}

// isOutdated reports whether the bad packs must be examined again. maxListed is the limit of seen.
func (h *healState) isOutdated(bad []namespace.Pack, gen uint64, maxListed int) bool {
	hasSameDamage := gen == h.gen && slices.Equal(numbers(bad), h.packs)
	mayHaveLeftOutBlobs := len(h.wanted) == 0 && len(h.seen) == maxListed // all that fitted into the list are healed
	return !hasSameDamage || mayHaveLeftOutBlobs
}

// Damage is what Heal could not repair.
type Damage struct {
	Blobs int      // live blobs that neither the bucket nor a spoke has, not counting those below a lost manifest node
	Files []string // some of the files that need the bad packs
}

// Heal copies the live blobs of bad packs into new ones, from the intact parts of the objects or else from the spokes'
// caches. It asks the spokes for about Config.Look at most, and the next call continues.
func (c *Collector) Heal(ctx context.Context) (Damage, error) {
	end, err := c.begin(&c.repairing)
	if err != nil {
		return Damage{}, err
	}
	defer end()
	h := &c.healing
	bad, gen := c.packs(namespace.PackBad, namespace.PackBad), c.collection().Gen
	switch {
	case len(bad) == 0:
		*h = healState{}
	case h.isOutdated(bad, gen, c.cfg.MaxListed):
		*h = healState{packs: numbers(bad), gen: gen, unread: map[storage.Ref]bool{}, seen: map[storage.Ref]bool{}}
		var healed bool
		healed, err = c.healByOwnIndex(ctx, bad)
		if err == nil && !healed {
			err = c.survey(ctx, bad)
		}
	}
	wanted, seen := len(h.wanted), len(h.seen)
	if err == nil {
		err = c.askSpokes(ctx)
	}
	if err != nil {
		*h = healState{}
		return Damage{}, err
	}
	if recovered := wanted + len(h.seen) - seen - len(h.wanted); recovered > 0 && len(h.wanted) > 0 && len(h.files) > 1 {
		c.findAffected(c.packs(namespace.PackBad, namespace.PackBad)) // so that nobody rewrites a file that is whole again
	}
	c.scrub.lost.Store(int64(len(h.wanted)))
	return Damage{len(h.wanted), h.files}, nil
}

// fewPacks is up to how many bad packs are healed by their own indexes. Beyond that, a survey is the smaller part of the work.
const fewPacks = 256

// healByOwnIndex heals packs whose index is intact or was copied, and reports whether all their blobs are now in other packs. It reads
// nothing else of the namespace, and so copies garbage too.
func (c *Collector) healByOwnIndex(ctx context.Context, bad []namespace.Pack) (healed bool, err error) {
	if len(bad) > fewPacks {
		return false, nil
	}
	var all []storage.Ref
	for _, p := range bad {
		refs, err := c.contents(ctx, &p)
		if err != nil {
			return false, unlessDamaged(err)
		}
		all = append(all, refs...)
	}
	all = group.Unhealed(c.deps.State, all)
	if len(all) == 0 {
		return true, nil
	}
	err = c.copyReadable(ctx, all)
	if errors.Is(err, storage.ErrInvalid) { // a manifest node is garbage, and its children are gone
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for part := range slices.Chunk(group.Unhealed(c.deps.State, all), c.cfg.Batch) {
		c.deps.Recover(ctx, part)
		if len(group.Unhealed(c.deps.State, part)) > 0 { // only a survey can tell whether a file needs them
			return false, ctx.Err()
		}
	}
	c.deps.Slog.Info("pack repair complete: all referenced blobs recovered", "blobs", len(all))
	return true, nil
}

// survey finds the files that need bad packs, and their blobs in those packs.
func (c *Collector) survey(ctx context.Context, bad []namespace.Pack) error {
	h := &c.healing
	collect.ForRepair.Clear(c.marks)
	if err := c.markRoots(ctx, collect.ForRepair, unlessDamaged); err != nil { // for the children that it stores
		return err
	}
	roots := c.findAffected(bad)
	if len(roots) == 0 {
		return nil
	}
	c.deps.Slog.Error("files need missing or damaged packs; asking spokes for the content. "+
		"If they lack it, restore the objects from a version or copy of the bucket, or write the files again",
		"packs", len(bad), "first", bad[0].Key, "files", h.files, "all", len(roots))
	return c.descend(ctx, roots)
}

// findAffected names the files that need bad packs, and returns their roots. It relies on the marks of a survey.
func (c *Collector) findAffected(bad []namespace.Pack) (roots []storage.Ref) {
	v, done := c.deps.State.View()
	defer done()
	packs, lost := numbers(bad), map[namespace.Sum]bool{}
	for b := range namespace.Index(v) {
		if _, in := slices.BinarySearch(packs, b.Pack); in {
			lost[b.Sum] = true
		}
	}
	collect.Above(c.marks, lost)
	inos := map[fabric.Ino]bool{}
	for r := range namespace.Roots(v) {
		if r.Kind != storage.Node || !lost[namespace.SumOf(r.Ref)] {
			continue
		}
		roots = append(roots, r.Ref)
		if r.Ino != 0 && len(inos) < maxNamed {
			inos[fabric.Ino(r.Ino)] = true
		}
	}
	if len(roots) > 0 {
		c.healing.files = slices.Sorted(maps.Values(namespace.Paths(v, inos)))
	}
	return roots
}

// damaged reports whether a read failed because of the object itself, not the way to the bucket.
func damaged(err error) bool {
	return errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrNotExist)
}

func unlessDamaged(err error) error {
	if damaged(err) {
		return nil
	}
	return err
}

// descend adds to wanted the blobs in bad packs among nodes and their descendants, and copies those that are still
// readable. It must walk the manifests, because the index has only half of each digest and spokes are asked by whole
// ones.
func (c *Collector) descend(ctx context.Context, nodes []storage.Ref) error {
	h := &c.healing
	known := len(h.wanted)
	want := func(refs []storage.Ref) {
		for _, r := range group.Unhealed(c.deps.State, refs) {
			if !h.seen[r] && len(h.seen) < c.cfg.MaxListed {
				h.seen[r], h.wanted = true, append(h.wanted, r)
			}
		}
	}
	for len(nodes) > 0 {
		rest := max(len(nodes)-c.cfg.Batch, 0)
		part := slices.Clone(nodes[rest:])
		nodes = nodes[:rest]
		want(part)
		for b, err := range c.deps.Packs.Fetch(ctx, transfer.Request{Class: storage.Scrub}, part) {
			switch sum, err := c.summarize(b, err); {
			case damaged(err):
				h.unread[b.Ref] = true
			case err != nil:
				return err
			case sum.Level == 0:
				want(sum.Children)
			default:
				nodes = append(nodes, sum.Children...)
			}
		}
	}
	return c.copyReadable(ctx, h.wanted[known:])
}

// summarize verifies and summarizes a manifest node as Fetch yielded it.
func (c *Collector) summarize(b storage.Blob, err error) (manifest.Summary, error) {
	var raw []byte
	if err == nil {
		raw, err = c.deps.Hasher.Verify(b, nil)
	}
	if err != nil {
		return manifest.Summary{}, err
	}
	return manifest.Summarize(raw)
}

// copyReadable copies those of the blobs that can still be read.
func (c *Collector) copyReadable(ctx context.Context, refs []storage.Ref) error {
	out := copier{packs: c.deps.Packs}
	for part := range slices.Chunk(refs, c.cfg.Batch) {
		for b, err := range c.deps.Packs.Fetch(ctx, transfer.Request{Class: storage.Scrub}, part) {
			if err == nil {
				err = out.add(ctx, b)
			}
			if err := unlessDamaged(err); err != nil {
				return err
			}
		}
	}
	return out.flush(ctx)
}

// askSpokes asks the spokes once for each wanted blob, for as long as there is time.
func (c *Collector) askSpokes(ctx context.Context) error {
	h := &c.healing
	var left []storage.Ref
	for until := c.deps.Boot().Add(c.cfg.Look); len(h.wanted) > 0 && c.deps.Boot() < until && ctx.Err() == nil; {
		part := h.wanted[:min(len(h.wanted), c.cfg.Batch)]
		h.wanted = h.wanted[len(part):]
		c.deps.Recover(ctx, part)
		var back []storage.Ref // manifest nodes that have become readable
		c.view(func(v kv.View) {
			for _, r := range part {
				if group.InBadPack(v, r) {
					left = append(left, r)
				} else if h.unread[r] {
					back = append(back, r)
				}
			}
		})
		if err := c.descend(ctx, back); err != nil {
			return err
		}
		if len(h.wanted)+len(left) == 0 {
			c.deps.Slog.Info("pack repair complete: all referenced blobs recovered", "blobs", len(h.seen))
		}
	}
	h.wanted = append(h.wanted, left...)
	return ctx.Err()
}
