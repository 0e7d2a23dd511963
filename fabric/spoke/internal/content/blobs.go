package content

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// AllBlobs returns the manifest nodes and chunks of published content. It fetches missing nodes one at a
// time, so call FetchManifests first.
func (s *Store) AllBlobs(ctx context.Context, c *namespace.Content) ([]storage.Ref, error) {
	var nodes []storage.Ref
	src := s.source(ctx)
	chunks, err := appendRefs(func(ref storage.Ref) (manifest.Node, error) {
		nodes = append(nodes, ref)
		return src(ref)
	}, c, 0, c.Size, nil)
	return append(nodes, chunks...), err
}
