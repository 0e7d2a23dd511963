package hubnode

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/internal/site/diskcache"
	"github.com/spokefs/spokefs/storage/pack"
)

// hubCacheDir is where in its data directory a hub node caches blobs from the bucket.
const hubCacheDir = "bucket-cache"

// openCache opens the hub node's cache of the bucket. If that is switched off, it deletes what an
// earlier process cached in the data directory.
func (h *Hub) openCache() error {
	s := h.cfg.DiskCache()
	if s.Size.Bytes == 0 {
		return h.dir.RemoveAll(hubCacheDir)
	}
	home, err := h.dir.Dir(hubCacheDir)
	if err == nil {
		h.cache, err = diskcache.Open(s, home, h.deps.Host)
	}
	return err
}

// cacheOf returns the hub node's cache for a namespace, or nil if it has none.
func (h *Hub) cacheOf(namespace string) pack.BlobCache {
	if h.cache == nil {
		return nil
	}
	if store := h.cacheStores[namespace]; store != nil {
		return store // an earlier attempt to serve the namespace failed
	}
	store, err := h.cache.Open(namespace, cache.Deps{Slog: h.slog})
	if err != nil {
		return nil // the hub is closing
	}
	h.cacheStores[namespace] = store
	return store
}
