package spoke

import (
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// An imported file that is not migrated is read like any other. But no stored node may name its chunks,
// which can vanish with their source: a write, or a clone of a part, copies the bytes.

// copyUp is take for an imported content.
func (c *cutting) copyUp(b *manifest.Builder, content *namespace.Content, off, n int64) error {
	part := cutting{s: c.s, ctx: c.ctx, v: &version{base: *content, size: off + n}, src: c.src, all: true, store: c.store}
	if _, err := part.region(off); err != nil {
		return err
	}
	for _, e := range part.extents {
		if err := b.Add(e.Ref, e.At, e.Len); err != nil {
			return err
		}
	}
	return part.send(false)
}
