// Package imports has the admin operations on imports, and opens their sources. Package hub runs them.
package imports

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage"
)

// Admin administers imports. Any node answers questions, but a change returns Unavailable unless this node leads the namespace.
type Admin struct {
	hub     *adminop.Hub
	sources *Sources
	backups Backups
}

// Backups saves the hub's metadata.
type Backups interface{ SaveAndLog(context.Context) error }

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, sources *Sources, backups Backups) Admin {
	return Admin{hub, sources, backups}
}

// Import starts or pauses an import. It refuses a prefix that overlaps the hub's own objects.
func (a Admin) Import(ctx context.Context, r admin.ImportRequest) error {
	s, release, err := a.hub.Leading(ctx, "import", r.Namespace)
	if err != nil {
		return err
	}
	release = sync.OnceFunc(release)
	defer release()
	what := fmt.Sprintf("import of %s to /%s", storage.SourceLocation(r.Spec.Bucket, r.Spec.Prefix), r.Spec.Path)
	switch {
	case r.Finish:
		if err := a.finishImport(ctx, s, &r); err != nil {
			return adminop.WithOp(what, err)
		}
		release()
		// A restore of an older backup would need the source.
		return adminop.WithOp("the import has ended, but keep its source until 'spokefs hub backup' succeeds", a.backups.SaveAndLog(ctx))
	case r.RenamedTo != "":
		return adminop.WithOp(what, s.Engine.MoveImport(ctx, r.Spec.ID(), r.RenamedTo))
	case r.Pause:
		return adminop.WithOp(what, s.Engine.PauseImport(ctx, r.Spec.ID()))
	case strings.Contains("/"+r.Spec.Path, "/"+fabric.SnapshotDir+"/"):
		return &fabric.Error{Op: what, Code: fabric.Invalid, Err: errors.New("snapshots are read-only: import to another path")}
	case overlaps(a.hub.Config, &r.Spec):
		return &fabric.Error{Op: what, Code: fabric.Invalid, Err: errors.New("the prefix contains the hub's own objects")}
	}
	return adminop.WithOp(what, a.startImport(ctx, s, &r))
}

// Imports implements ops.Node.
func (a Admin) Imports(ctx context.Context, ns string) ([]namespace.Import, error) {
	s, err := a.hub.Namespace(ctx, "list imports", ns)
	if err != nil {
		return nil, err
	}
	all := s.Engine.Imports()
	v, done := s.State.View()
	defer done()
	for i := range all {
		all[i].Displaced = namespace.ImportDisplaced(v, &all[i])
		if src, ok := a.sources.opened(all[i].Bucket); ok {
			all[i].Archived = src.archived(all[i].Prefix)
		}
	}
	return all, nil
}

// startImport starts an import with the options of a request. Those that it leaves out stay as they are.
func (a Admin) startImport(ctx context.Context, s *serving.Namespace, r *admin.ImportRequest) error {
	if r.Spec.OfDirectory() {
		if err := a.admitDirectory(ctx, s, r); err != nil {
			return err
		}
	}
	v, done := s.State.View()
	old, known := namespace.GetImport(v, r.Spec.ID())
	blocked := !known && isBlockedByFile(v, r.Spec.Path)
	done()
	if blocked {
		return &fabric.Error{Op: "import", Code: fabric.NotDir, Err: errors.New("a file is in the way: import to another path")}
	}
	options := old.ImportOptions
	if r.Every != nil {
		options.Every = *r.Every
	}
	err := adminop.CheckPeriod(r.Every)
	if r.Metadata != nil {
		options.Metadata = *r.Metadata
	} else if !known && err == nil {
		options.Metadata, err = a.sources.isExport(ctx, &r.Spec)
	}
	if known && options.Metadata != old.Metadata {
		err = errors.New("the first run has decided whether this import reads metadata: import to another path")
	}
	if err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	if err := a.setExcludes(ctx, s, r, known); err != nil {
		return err
	}
	if none := (namespace.ImportOptions{}); options == none && old.ImportOptions == none {
		return s.Engine.StartImport(ctx, r.Spec)
	}
	return s.Engine.StartImportWith(ctx, r.Spec, options)
}

// isBlockedByFile reports whether a path, or a part of it, names something other than a directory.
func isBlockedByFile(v kv.View, p string) bool {
	dir := fabric.RootIno
	for _, name := range fsutil.Split(p) {
		dir, _, _ = namespace.GetDentry(v, dir, name)
		if a, exists := namespace.GetAttr(v, dir); !exists || a.Type != fabric.TypeDir {
			return exists
		}
	}
	return false
}

// admitDirectory checks a request to import a directory.
func (a Admin) admitDirectory(ctx context.Context, s *serving.Namespace, r *admin.ImportRequest) error {
	if s.Tenant != "" {
		return &fabric.Error{Op: "import", Code: fabric.Denied, Err: errors.New("a tenant's namespace cannot import a directory")}
	}
	var err error
	switch spec := &r.Spec; {
	case spec.Prefix != "" || spec.Bucket != filepath.Clean(spec.Bucket):
		err = errors.New("a directory must be given as a clean absolute path, without a prefix")
	case spec.UID != 0 || spec.GID != 0 || r.Metadata != nil && !*r.Metadata:
		err = errors.New("the files of a directory keep their owners and modes: leave out --uid, --gid and --no-metadata")
	default:
		var src storage.Source
		if src, err = a.sources.openDirectory(spec.Bucket); err == nil {
			_, _, err = src.List(ctx, "", "")
		}
		if errors.Is(err, storage.ErrUnavailable) { // that kind makes a running import wait, and means nothing to a user
			err = errors.New(strings.TrimSuffix(err.Error(), ": "+storage.ErrUnavailable.Error()))
		}
	}
	if err = errors.Join(err, adminop.CheckPeriod(r.Every)); err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	r.Metadata = new(true)
	return nil
}

// overlaps reports whether an import would include the hub's own objects. Those include the backups, which hold the
// keys of all namespaces.
func overlaps(c *config.Hub, s *namespace.ImportSpec) bool {
	own := strings.TrimPrefix(strings.Trim(c.Bucket.Prefix, "/")+"/", "/")
	l := storage.SourceLocation(s.Bucket, s.Prefix)
	return l.Kind == c.Bucket.Kind && l.Bucket == c.Bucket.Bucket && c.Source(s.Bucket).Endpoint == c.Bucket.Endpoint &&
		(strings.HasPrefix(own, s.Prefix) || strings.HasPrefix(s.Prefix, own))
}

const maxExcludes = 64 // of one import

func checkExcludes(patterns []string, spec *namespace.ImportSpec) error {
	if len(patterns) > maxExcludes {
		return fmt.Errorf("an import can exclude at most %d patterns, got %d", maxExcludes, len(patterns))
	}
	for _, p := range patterns {
		if strings.HasPrefix(p, spec.Bucket+"/") && spec.OfDirectory() || strings.Contains(p, "://") {
			return fmt.Errorf("cannot exclude %.100q: leave out the source's own path, since a pattern begins below it", p)
		}
		_, err := path.Match(p, "")
		full := "/" + strings.Trim(p, "/")
		if err != nil || path.Clean(full) != full || full == "/" || strings.Contains(p, "**/") || len(p) > namespace.MaxSourceKey {
			return fmt.Errorf("cannot exclude %.100q: want a pattern such as *.tmp or /scratch, of 1 to %d bytes, without ./ and **/",
				p, namespace.MaxSourceKey)
		}
	}
	return nil
}

// setExcludes stores the patterns of a request. A new import inherits none from an attempt that has failed.
func (a Admin) setExcludes(ctx context.Context, s *serving.Namespace, r *admin.ImportRequest, known bool) error {
	var patterns []string
	if r.Exclude != nil {
		patterns = *r.Exclude
	} else if known {
		return nil
	}
	if err := checkExcludes(patterns, &r.Spec); err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	v, done := s.State.View()
	old := namespace.GetExcludes(v, r.Spec.ID())
	done()
	if slices.Equal(old, patterns) {
		return nil
	}
	return s.Engine.SetImportExcludes(ctx, r.Spec.ID(), patterns)
}

// finishImport ends an import if nothing needs its source.
func (a Admin) finishImport(ctx context.Context, s *serving.Namespace, r *admin.ImportRequest) error {
	if !slices.ContainsFunc(s.Engine.Imports(), func(i namespace.Import) bool { return i.ID() == r.Spec.ID() }) {
		return fabric.NotExist
	}
	if !r.Force {
		for _, other := range a.hub.Namespaces.All() {
			if err := checkOtherImports(ctx, other, &r.Spec, other == s); err != nil {
				return err
			}
		}
	}
	if err := s.Engine.FinishImport(ctx, r.Spec.ID(), r.Force); err != nil {
		return err
	}
	notice.List(ctx, "these directories of the source's own snapshots were not imported", a.sources.passedOver(r.Spec.Bucket))
	return nil
}

// checkOtherImports fails if a file of another import is still in the source of spec. own says that spec is of this namespace.
func checkOtherImports(ctx context.Context, s *serving.Namespace, spec *namespace.ImportSpec, own bool) error {
	if err := s.Sync(ctx); err != nil {
		return err
	}
	v, done := s.State.View()
	defer done()
	source, overlapping := realSource(spec), map[namespace.ImportID]string{}
	for i := range namespace.Imports(v) {
		from := realSource(&i.ImportSpec)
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
	why := fmt.Errorf("%q depends on it through another import: migrate that one too", s.Info.Name+":"+paths[0])
	return &fabric.Error{Op: "the source is still needed", Code: fabric.Precondition, Err: why}
}

// realSource returns what precedes the keys of an import. Symbolic links can give one directory several names.
func realSource(spec *namespace.ImportSpec) string {
	if spec.OfDirectory() {
		if dir, err := filepath.EvalSymlinks(spec.Bucket); err == nil {
			return dir + "/"
		}
	}
	return spec.Bucket + "/" + spec.Prefix
}
