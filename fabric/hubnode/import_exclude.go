package hubnode

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const maxExcludes = 64 // of one import

func checkExcludes(patterns []string) error {
	if len(patterns) > maxExcludes {
		return fmt.Errorf("an import can exclude at most %d patterns, got %d", maxExcludes, len(patterns))
	}
	for _, p := range patterns {
		if _, err := path.Match(p, ""); err != nil || p == "" || len(p) > namespace.MaxSourceKey {
			return fmt.Errorf("cannot exclude %.100q: want a pattern such as *.tmp, of 1 to %d bytes", p, namespace.MaxSourceKey)
		}
	}
	return nil
}

// setExcludes stores the patterns of a request. A new import inherits none from an attempt that has failed.
func (a treeAdmin) setExcludes(ctx context.Context, s *served, r *admin.ImportRequest, known bool) error {
	var patterns []string
	if r.Exclude != nil {
		patterns = *r.Exclude
	} else if known {
		return nil
	}
	if err := checkExcludes(patterns); err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	v, done := s.group.state.View()
	old := namespace.GetExcludes(v, r.Spec.ID())
	done()
	if slices.Equal(old, patterns) {
		return nil
	}
	if err := a.system.raiseVersion(ctx, fabric.VersionImportMerge); err != nil {
		return err
	}
	return s.engine.SetImportExcludes(ctx, r.Spec.ID(), patterns)
}
