package hubnode

import (
	"strings"
	"sync"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/host/diskcache"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/storage/pack"
)

// bucketCache caches blobs of the bucket on this node's disks. A namespace has at most one open store, and is never purged
// while it has one.
type bucketCache struct {
	*env

	disks *diskcache.Cache // nil if switched off

	mu     sync.Mutex              // guards stores
	stores map[string]*cache.Store // by namespace
}

// open opens the hub node's cache of the bucket. If that is switched off, it deletes what an
// earlier process cached in the data directory.
func (c *bucketCache) open() error {
	s := c.cfg.DiskCache()
	if s.Size.Bytes == 0 {
		return c.dir.RemoveAll(datadir.CacheDir)
	}
	home, err := c.dir.Dir(datadir.CacheDir)
	if err == nil {
		c.disks, err = diskcache.Open(s, home, c.deps.Host)
	}
	return err
}

// storeOf returns the hub node's cache for a namespace, or nil if it has none.
func (c *bucketCache) storeOf(namespace string) pack.BlobCache {
	if c.disks == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if store := c.stores[namespace]; store != nil {
		return store // an earlier attempt to serve the namespace failed
	}
	store, err := c.disks.Open(namespace, cache.Deps{Slog: c.slog})
	if err != nil {
		return nil // the hub is closing
	}
	c.stores[namespace] = store
	return store
}

// closeStore closes a namespace's store, if it has one.
func (c *bucketCache) closeStore(namespace string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	store := c.stores[namespace]
	if store == nil {
		return nil
	}
	delete(c.stores, namespace)
	return store.Close()
}

// purge deletes what this node has cached of a removed namespace, unless a new one already uses that name.
func (c *bucketCache) purge(localName string) {
	name, _, _ := strings.Cut(localName, ".")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disks == nil || c.stores[name] != nil {
		return
	}
	if err := c.disks.Purge(name); err != nil {
		c.slog.Error("cannot delete the cache of a removed namespace", "namespace", name, "err", err)
	}
}
