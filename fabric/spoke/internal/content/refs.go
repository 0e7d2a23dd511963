package content

import (
	"context"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Refs appends to dst the chunks that hold n bytes at off of published content. It fetches the manifest nodes
// that it lacks at the given priority. Inline content and holes have no chunks.
func (s *Store) Refs(
	ctx context.Context, class storage.Class, c *namespace.Content, off, n int64, dst []storage.Ref,
) ([]storage.Ref, error) {
	if err := s.FetchManifests(ctx, class, []Range{{c, off, n}}); err != nil {
		return dst, err
	}
	return appendRefs(s.source(ctx), c, off, n, dst)
}

// LocalRefs is Refs without the network. ok is false if a manifest node is not cached.
func (s *Store) LocalRefs(c *namespace.Content, off, n int64, dst []storage.Ref) (refs []storage.Ref, ok bool) {
	refs, err := appendRefs(s.localNode, c, off, n, dst)
	return refs, err == nil
}

func appendRefs(src manifest.Source, c *namespace.Content, off, n int64, dst []storage.Ref) ([]storage.Ref, error) {
	if c.Root.IsZero() {
		return dst, nil
	}
	err := manifest.Walk(src, c.Root, c.Size, off, n, func(e manifest.Extent) bool {
		if !e.Ref.IsZero() {
			dst = append(dst, e.Ref)
		}
		return true
	})
	return dst, err
}

// OwnedRefs appends to dst the chunks that begin in a range, so that adjacent ranges share none. before is the
// chunk that reaches into the range from before it, if any. ok is false if a manifest node is not cached.
func (s *Store) OwnedRefs(r Range, dst []storage.Ref) (refs []storage.Ref, before storage.Ref, ok bool) {
	if r.Content.Root.IsZero() {
		return dst, before, true
	}
	err := manifest.Walk(s.localNode, r.Content.Root, r.Content.Size, r.Off, r.Len, func(e manifest.Extent) bool {
		if e.Off == r.Off && e.Off > 0 && e.At > 0 {
			before = e.Ref
		} else if !e.Ref.IsZero() {
			dst = append(dst, e.Ref)
		}
		return true
	})
	return dst, before, err == nil
}

// walk is manifest.Walk. If the cache has peers, it also yields the run of each chunk.
func (s *Store) walk(src manifest.Source, r Range, yield func(manifest.Extent, cache.Run) bool) error {
	c := r.Content
	if !s.cache.HasPeers() {
		return manifest.Walk(src, c.Root, c.Size, r.Off, r.Len, func(e manifest.Extent) bool { return yield(e, 0) })
	}
	return manifest.WalkRuns(src, c.Root, c.Size, r.Off, r.Len, func(e manifest.Extent, first storage.Ref) bool {
		return yield(e, cache.RunOf(first))
	})
}

// Runs returns the runs of blobs that lie in the ranges, or nil if the cache has no peers.
func (s *Store) Runs(refs []storage.Ref, ranges ...Range) []cache.Run {
	if !s.cache.HasPeers() {
		return nil
	}
	known := make(map[storage.Ref]cache.Run, len(refs))
	for _, r := range ranges {
		s.walk(s.localNode, r, func(e manifest.Extent, run cache.Run) bool {
			known[e.Ref] = run
			return true
		})
	}
	runs := make([]cache.Run, len(refs))
	for i, ref := range refs {
		runs[i] = known[ref]
	}
	return runs
}

// Range is Len bytes at Off of published content.
type Range struct {
	Content  *namespace.Content
	Off, Len int64
}

// Prepare readies ranges whose chunks are about to be fetched: it fetches their manifest nodes, and finds the bases for deltas.
func (s *Store) Prepare(ctx context.Context, class storage.Class, ranges []Range) error {
	if err := s.FetchManifests(ctx, class, ranges); err != nil {
		return err
	}
	s.expectRanges(ctx, class, ranges)
	return nil
}

// FetchManifests fetches the manifest nodes that cover the ranges, in one round trip for each level of the trees.
func (s *Store) FetchManifests(ctx context.Context, class storage.Class, ranges []Range) error {
	type subtree struct {
		ref      storage.Ref
		off, end int64 // relative to the node
	}
	var level, next []subtree
	for _, r := range ranges {
		if !r.Content.Root.IsZero() {
			level = append(level, subtree{r.Content.Root, r.Off, r.Off + r.Len})
		}
	}
	src := s.source(ctx)
	for depth := 0; len(level) > 0 && depth <= manifest.MaxLevel; depth++ {
		var missing []storage.Ref
		for _, t := range level {
			if !s.hasNode(t.ref) {
				missing = append(missing, t.ref)
			}
		}
		if err := s.cache.Fill(ctx, class, missing); err != nil {
			return err
		}
		for _, t := range level {
			node, err := src(t.ref)
			if err != nil {
				return err
			}
			for i, at := 0, int64(0); node.Level() > 0 && i < node.Len() && at < t.end; i++ {
				child := node.Item(i)
				if at+child.Len > t.off && !child.Ref.IsZero() {
					next = append(next, subtree{child.Ref, t.off - at, t.end - at})
				}
				at += child.Len
			}
		}
		level, next = next, level[:0]
	}
	return nil
}

// WarmManifest starts to fetch the manifest nodes of a range whose parents are cached, and does not wait for them.
func (s *Store) WarmManifest(class storage.Class, r Range) {
	var missing []storage.Ref
	var visit func(ref storage.Ref, off, end int64, depth int)
	visit = func(ref storage.Ref, off, end int64, depth int) {
		node, err := s.localNode(ref)
		if err != nil {
			missing = append(missing, ref)
			return
		}
		hasNodesBelow := node.Level() > 0 && depth < manifest.MaxLevel
		if !hasNodesBelow {
			return
		}
		for i, at := 0, int64(0); i < node.Len() && at < end; i++ {
			child := node.Item(i)
			if at+child.Len > off && !child.Ref.IsZero() {
				visit(child.Ref, off-at, end-at, depth+1)
			}
			at += child.Len
		}
	}
	visit(r.Content.Root, r.Off, r.Off+r.Len, 0)
	s.cache.Warm(missing, class)
}
