package content

import (
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Root returns the root of c's manifest. For inline content that is the root it gets when the hub moves it to a pack.
func (s *Store) Root(c *namespace.Content) storage.Ref {
	if len(c.Inline) == 0 {
		return c.Root
	}
	size := int64(len(c.Inline))
	tree, _ := manifest.Build(s.hasher, size, []manifest.Extent{{Len: size, Ref: s.hasher.Chunk(c.Inline)}}) // one whole extent is valid
	return tree.Nodes[0].Ref
}
