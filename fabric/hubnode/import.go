package hubnode

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/export/plain"
	"github.com/spokefs/spokefs/storage"
)

// overlaps reports whether an import would include the hub's own objects. Those include the backups, which hold the
// keys of all namespaces.
func overlaps(c *config.Hub, s *namespace.ImportSpec) bool {
	own := strings.TrimPrefix(strings.Trim(c.Bucket.Prefix, "/")+"/", "/")
	l := storage.SourceLocation(s.Bucket, s.Prefix)
	return l.Kind == c.Bucket.Kind && l.Bucket == c.Bucket.Bucket && c.Source(s.Bucket).Endpoint == c.Bucket.Endpoint &&
		(strings.HasPrefix(own, s.Prefix) || strings.HasPrefix(s.Prefix, own))
}

// importSources holds one client for each imported bucket, which all namespaces share until the node closes.
type importSources struct {
	*env
	life *lifetime

	byBucket sync.Map // bucket's name or directory's path -> storage.Source
	roots    sync.Map // entry of hub.import_dirs -> *dirsource.Root
}

// get returns the client of an imported bucket, creating it on first use.
func (is *importSources) get(bucket string) (storage.Source, error) {
	if src, ok := is.byBucket.Load(bucket); ok {
		return src.(storage.Source), nil
	}
	opened, err := is.open(bucket)
	if err != nil {
		return nil, err
	}
	src, _ := is.byBucket.LoadOrStore(bucket, opened)
	return src.(storage.Source), nil
}

func (is *importSources) open(bucket string) (storage.Source, error) {
	if spec := (namespace.ImportSpec{Bucket: bucket}); spec.OfDirectory() {
		return is.openDirectory(bucket)
	}
	src, err := is.deps.OpenSource(is.life.ctx, is.cfg.Source(bucket))
	return &countingSource{Source: src, listings: map[string]listing{}}, err
}

// opened returns the client of an imported bucket, if this node has used it.
func (is *importSources) opened(bucket string) (*countingSource, bool) {
	src, _ := is.byBucket.Load(bucket)
	counting, ok := src.(*countingSource)
	return counting, ok
}

// countingSource counts the archived objects in the latest listing of each prefix.
type countingSource struct {
	storage.Source
	mu       sync.Mutex // guards listings
	listings map[string]listing
}

type listing struct {
	last     string // key; a page that is listed again is not counted twice
	archived int64
}

// List implements storage.Source.
func (s *countingSource) List(ctx context.Context, prefix, after string) ([]storage.SourceObject, bool, error) {
	page, more, err := s.Source.List(ctx, prefix, after)
	if err != nil || !strings.HasPrefix(after, prefix) { // the latter looks up one key
		return page, more, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.listings[prefix]
	if after == prefix {
		l = listing{}
	}
	for _, o := range page {
		if o.Archived && o.Key > l.last {
			l = listing{o.Key, l.archived + 1}
		}
	}
	s.listings[prefix] = l
	return page, more, nil
}

func (s *countingSource) archived(prefix string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listings[prefix].archived
}

// Describe implements plain.Describer.
func (s *countingSource) Describe(ctx context.Context, key string) (plain.Object, error) {
	if described, ok := s.Source.(plain.Describer); ok {
		return described.Describe(ctx, key)
	}
	return plain.Object{}, fabric.Unsupported
}

// isExport reports whether an export has written the object of a prefix, or the first one below it. Errors are left to
// the import, except those that might pass and make it import private files as public ones.
func (is *importSources) isExport(ctx context.Context, spec *namespace.ImportSpec) (bool, error) {
	src, err := is.get(spec.Bucket)
	described, ok := src.(plain.Describer)
	if !ok {
		return false, err
	}
	page, _, err := src.List(ctx, spec.Prefix, spec.Prefix)
	if len(page) == 0 {
		return false, err
	}
	for _, key := range []string{spec.Prefix, page[0].Key} {
		if key == "" {
			continue
		}
		if o, err := described.Describe(ctx, key); o.Metadata[plain.StampName] != "" || errors.Is(err, storage.ErrUnavailable) {
			return err == nil, err
		}
	}
	return false, nil
}

// startImport starts an import with the options of a request. Those that it leaves out stay as they are.
func (a treeAdmin) startImport(ctx context.Context, s *served, r *admin.ImportRequest) error {
	if r.Spec.OfDirectory() {
		if err := a.admitDirectory(ctx, s, r); err != nil {
			return err
		}
	}
	v, done := s.group.state.View()
	old, known := namespace.GetImport(v, r.Spec.ID())
	done()
	options := old.ImportOptions
	if r.Every != nil {
		options.Every = *r.Every
	}
	err := checkPeriod(r.Every)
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
		return s.engine.StartImport(ctx, r.Spec)
	}
	if err := a.system.raiseVersion(ctx, fabric.VersionExports); err != nil {
		return err
	}
	return s.engine.StartImportWith(ctx, r.Spec, options)
}
