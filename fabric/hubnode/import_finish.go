package hubnode

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// finishImport ends an import if nothing needs its source.
func (a treeAdmin) finishImport(ctx context.Context, s *served, r *admin.ImportRequest) error {
	if !slices.ContainsFunc(s.engine.Imports(), func(i namespace.Import) bool { return i.ID() == r.Spec.ID() }) {
		return fabric.NotExist
	}
	if !r.Force {
		for _, other := range a.find.namespaces.all() {
			if err := other.checkOtherImports(ctx, &r.Spec, other == s); err != nil {
				return err
			}
		}
	}
	if err := a.system.raiseVersion(ctx, fabric.VersionImportMerge); err != nil {
		return err
	}
	return s.engine.FinishImport(ctx, r.Spec.ID(), r.Force)
}

// checkOtherImports fails if a file of another import is still in the source of spec. own says that spec is of this namespace.
func (s *served) checkOtherImports(ctx context.Context, spec *namespace.ImportSpec, own bool) error {
	if err := s.group.sync(ctx); err != nil {
		return err
	}
	v, done := s.group.state.View()
	defer done()
	source, overlapping := spec.Bucket+"/"+spec.Prefix, map[namespace.ImportID]string{}
	for i := range namespace.Imports(v) {
		from := i.Bucket + "/" + i.Prefix
		if (!own || i.ID() != spec.ID()) && (strings.HasPrefix(from, source) || strings.HasPrefix(source, from)) {
			overlapping[i.ID()] = from
		}
	}
	if len(overlapping) == 0 {
		return nil
	}
	paths := namespace.DependentPaths(v, 1, func(id storage.ObjectID) bool {
		o, _ := namespace.GetObject(v, id)
		from, ok := overlapping[o.Import]
		return ok && strings.HasPrefix(from+o.Key, source)
	})
	if len(paths) == 0 {
		return nil
	}
	why := fmt.Errorf("%q depends on it through another import: migrate that one too", s.info.Name+":"+paths[0])
	return &fabric.Error{Op: "the source is still needed", Code: fabric.Precondition, Err: why}
}
