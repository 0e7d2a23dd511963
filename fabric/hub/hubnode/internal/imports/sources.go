package imports

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/dirsource"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// Sources holds one client for each imported bucket, which all namespaces share until the node closes.
type Sources struct {
	Config *config.Hub
	Open   func(config.Source) (storage.Source, error)

	byBucket sync.Map // bucket's name or directory's path -> storage.Source
	roots    sync.Map // entry of hub.import_dirs -> *dirsource.Root
}

// Use sets the client of a bucket, for tests.
func (is *Sources) Use(bucket string, src storage.Source) { is.byBucket.Store(bucket, src) }

// Get returns the client of an imported bucket, creating it on first use.
func (is *Sources) Get(bucket string) (storage.Source, error) {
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

func (is *Sources) open(bucket string) (storage.Source, error) {
	if spec := (namespace.ImportSpec{Bucket: bucket}); spec.OfDirectory() {
		return is.openDirectory(bucket)
	}
	src, err := is.Open(is.Config.Source(bucket))
	return &countingSource{Source: src, listings: map[string]listing{}}, err
}

// opened returns the client of an imported bucket, if this node has used it.
func (is *Sources) opened(bucket string) (*countingSource, bool) {
	src, _ := is.byBucket.Load(bucket)
	counting, ok := src.(*countingSource)
	return counting, ok
}

// passedOver returns the directories that this node's listings of an imported directory have left out.
func (is *Sources) passedOver(bucket string) []string {
	src, _ := is.byBucket.Load(bucket)
	if dir, ok := src.(interface{ PassedOver() []string }); ok {
		return dir.PassedOver()
	}
	return nil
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
func (is *Sources) isExport(ctx context.Context, spec *namespace.ImportSpec) (bool, error) {
	src, err := is.Get(spec.Bucket)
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

// openDirectory opens a directory that this node's config file allows. Any other is an outage, since other nodes may
// allow it.
func (is *Sources) openDirectory(dir string) (storage.Source, error) {
	// The innermost entry counts, because only an entry's own path may have symbolic links.
	for _, allowed := range slices.Backward(slices.Sorted(slices.Values(is.Config.ImportDirs))) {
		if below, err := filepath.Rel(allowed, dir); err == nil && filepath.IsLocal(below) {
			root, _ := is.roots.LoadOrStore(allowed, dirsource.NewRoot(allowed, ownPaths(is.Config)))
			return root.(*dirsource.Root).Source(below)
		}
	}
	return nil, fmt.Errorf("hub.import_dirs in the config file of node %s does not allow %q: %w",
		is.Config.Name, dir, storage.ErrUnavailable)
}

// ownPaths lists where a hub node writes, and where it has the secrets of its buckets.
func ownPaths(c *config.Hub) []string {
	own := append([]string{
		c.Data, c.Bucket.Path, c.Bucket.Credentials, c.Standby.Bucket.Path, c.Standby.Bucket.Credentials, c.Encryption.KeyFile,
	}, c.CacheDirs...)
	for _, s := range c.Sources {
		own = append(own, s.Credentials)
	}
	for _, e := range c.Exports {
		if own = append(own, e.Credentials); filepath.IsAbs(e.To) {
			own = append(own, e.To)
		}
	}
	return slices.DeleteFunc(own, func(p string) bool { return p == "" })
}
