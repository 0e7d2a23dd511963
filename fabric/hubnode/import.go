package hubnode

import (
	"context"
	"strings"
	"sync"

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

// importSources holds one client for each imported bucket, which all namespaces share until the node closes.
type importSources struct {
	*env
	life *lifetime

	byBucket sync.Map // bucket name -> storage.Source
}

// get returns the client of an imported bucket, creating it on first use.
func (is *importSources) get(bucket string) (storage.Source, error) {
	if src, ok := is.byBucket.Load(bucket); ok {
		return src.(storage.Source), nil
	}
	opened, err := is.deps.OpenSource(is.life.ctx, is.cfg.Source(bucket))
	if err != nil {
		return nil, err
	}
	src, _ := is.byBucket.LoadOrStore(bucket, &countingSource{Source: opened, listings: map[string]listing{}})
	return src.(storage.Source), nil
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
