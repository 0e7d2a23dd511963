package spoke

import (
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// MakeCopies implements fabric.Copier.
func (v *view) MakeCopies(ctx context.Context, dir fabric.Ino, copies []fabric.Copy) ([]fabric.Ino, error) {
	if len(copies) > fabric.MaxCopies {
		return nil, fabric.Invalid
	}
	if err := v.checkWritable(dir); err != nil {
		return nil, err
	}
	made := make([]fabric.Ino, len(copies))
	if len(copies) == 0 || v.who.UID != 0 || !v.s.env.Has(feature.BulkCopies) {
		return made, nil
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	ops := make([]namespace.Op, len(copies))
	for i, c := range copies {
		c.Name = strings.Clone(c.Name)
		ops[i] = &namespace.CopyFile{Dir: dir, Copy: c, Who: v.who}
	}
	results, err := v.s.parts.Commands.RunAll(ctx, ops, v.who.From)
	for i := range results {
		if results[i].Code == fabric.OK {
			made[i] = results[i].Attr.Ino
		}
	}
	return made, err
}
