package content

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Composer builds content from parts of other files by referring to their chunks.
type Composer struct {
	chunker
	tree *manifest.Builder
}

// Compose returns an empty Composer that hands new blobs to out.
func (s *Store) Compose(ctx context.Context, out Sink) *Composer {
	return &Composer{chunker{s: s, ctx: ctx, v: &Version{}, src: s.source(ctx), out: out}, manifest.NewBuilder(s.hasher)}
}

// Add appends n bytes at off of a file's content. Inline bytes become a chunk.
func (c *Composer) Add(content *namespace.Content, off, n int64) error {
	if n == 0 {
		return nil
	}
	if content.Inline != nil {
		blob := c.s.hasher.Seal(storage.Chunk, content.Inline[off:off+n], nil)
		blob.Data = slices.Clone(blob.Data)
		if err := c.out.Add(Sealed{Blobs: []storage.Blob{blob}}); err != nil {
			return err
		}
		return c.tree.Add(blob.Ref, 0, n)
	}
	if content.Root.IsZero() {
		return c.tree.Add(storage.Ref{}, 0, n)
	}
	if content.Root.External() {
		return c.copyUp(content, off, n)
	}
	var failed error
	err := manifest.Walk(c.src, content.Root, content.Size, off, n, func(e manifest.Extent) bool {
		failed = c.tree.Add(e.Ref, e.At, e.Len)
		return failed == nil
	})
	if err == nil {
		err = failed
	}
	return err
}

// Finish completes the manifest and uploads its nodes.
func (c *Composer) Finish() (namespace.Content, error) {
	tree := c.tree.Done()
	if err := c.out.Finish(tree.Nodes); err != nil {
		return namespace.Content{}, err
	}
	if err := c.s.cacheNodes(tree.Nodes); err != nil { // a base for deltas needs its manifest here
		return namespace.Content{}, err
	}
	composed := namespace.Content{Size: tree.Size, Used: tree.Used, Root: tree.Root}
	c.s.rememberWritten(&composed, 0)
	return composed, nil
}

// copyUp adds part of an imported file by copying its bytes. No stored manifest node may name the chunks of
// such a file, because they can vanish with their source.
func (c *Composer) copyUp(content *namespace.Content, off, n int64) error {
	part := chunker{s: c.s, ctx: c.ctx, v: &Version{Base: *content, Size: off + n}, src: c.src, all: true, out: c.out}
	if _, err := part.cutRegion(off); err != nil {
		return err
	}
	for _, e := range part.extents {
		if err := c.tree.Add(e.Ref, e.At, e.Len); err != nil {
			return err
		}
	}
	return nil
}
