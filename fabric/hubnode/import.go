package hubnode

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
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

// source returns the client of an imported bucket, creating it on first use.
func (h *Hub) source(bucket string) (storage.Source, error) {
	if src, ok := h.sources.Load(bucket); ok {
		return src.(storage.Source), nil
	}
	opened, err := h.deps.OpenSource(h.ctx, h.cfg.Source(bucket))
	if err != nil {
		return nil, err
	}
	src, _ := h.sources.LoadOrStore(bucket, &countingSource{Source: opened, listings: map[string]listing{}})
	return src.(storage.Source), nil
}

// Import implements ops.Node.
func (a Admin) Import(ctx context.Context, r admin.ImportRequest) error {
	s, err := a.leadingNamespace(ctx, "import", r.Namespace)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("import of %s to /%s", storage.SourceLocation(r.Spec.Bucket, r.Spec.Prefix), r.Spec.Path)
	switch {
	case r.Pause:
		return withOp(what, s.engine.PauseImport(ctx, r.Spec.ID()))
	case overlaps(&a.hub.cfg, &r.Spec):
		return &fabric.Error{Op: what, Code: fabric.Invalid, Err: errors.New("the prefix contains the hub's own objects")}
	}
	return withOp(what, s.engine.StartImport(ctx, r.Spec))
}

// Imports implements ops.Node.
func (a Admin) Imports(ctx context.Context, ns string) ([]namespace.Import, error) {
	s, err := a.syncedNamespace(ctx, "list imports", ns)
	if err != nil {
		return nil, err
	}
	all := s.engine.Imports()
	for i := range all {
		src, _ := a.hub.sources.Load(all[i].Bucket)
		if src, ok := src.(*countingSource); ok {
			all[i].Archived = src.archived(all[i].Prefix)
		}
	}
	return all, nil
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
	if err != nil {
		return nil, false, err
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
