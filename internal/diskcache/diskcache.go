package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// cacheCheck is how often the free space of the cache's disks is measured while nothing is written.
const cacheCheck = 5 * time.Second

// diskCache is a node's cache pool, with the locks on its directories.
type diskCache struct {
	*cache.Pool
	unusable []admin.CacheDisk       // directories that could not be opened
	stores   map[string]*cache.Store // at a hub, by namespace; Hub.opening guards it
	locks    []io.Closer
	stop     context.CancelFunc
	done     sync.WaitGroup
}

// openDiskCache opens a cache in the configured directories, or else in home, which lies in the node's
// data directory. If directories are configured, what home still holds moves to them.
func openDiskCache(s config.Cache, home disk.Dir, log *slog.Logger) (*diskCache, error) {
	c := &diskCache{stores: map[string]*cache.Store{}}
	disks := []cache.Disk{{Dir: home, Retired: len(s.Dirs) > 0}}
	for _, path := range s.Dirs {
		dir, err := c.lockDir(path, home)
		switch {
		case errors.Is(err, errCacheDirTaken):
			return nil, errors.Join(err, c.unlock())
		case err != nil:
			log.Error("cannot use a cache directory; continuing without it", "dir", path, "err", err)
			c.unusable = append(c.unusable, admin.CacheDisk{Dir: path, Error: err.Error()})
		default:
			disks = append(disks, cache.Disk{Dir: dir, Dedicated: !sameDevice(dir.Path(), home.Path())})
		}
	}
	var err error
	if c.Pool, err = cache.OpenPool(cache.Config{Capacity: s.Size.Bytes, MinFree: s.MinFree.Bytes}, disks, log); err != nil {
		return nil, errors.Join(err, c.unlock())
	}
	if limit := c.Stats().Limit; limit < s.Size.Bytes {
		log.Warn("the disks have less room than the configured cache size", "configured", s.Size.Bytes, "limit", limit)
	}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	c.done.Go(func() {
		tick := time.NewTicker(cacheCheck)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				c.Check()
			case <-ctx.Done():
				return
			}
		}
	})
	return c, nil
}

var errCacheDirTaken = errors.New("already in use by this or another spokefs node")

// lockDir opens a cache directory for this cache alone.
func (c *diskCache) lockDir(path string, home disk.Dir) (disk.Dir, error) {
	dir, err := disk.OS(path)
	if err != nil {
		return nil, err
	}
	var lock io.Closer
	if !sameFile(dir.Path(), home.Path()) {
		lock, err = dir.Lock(lockFile)
	}
	if errors.Is(err, disk.ErrLocked) || err == nil && lock == nil {
		return nil, fmt.Errorf("cache_dirs: %s is %w", path, errCacheDirTaken)
	}
	if err != nil {
		return nil, err
	}
	c.locks = append(c.locks, lock)
	return dir, nil
}

func statBoth(a, b string) (x, y unix.Stat_t, ok bool) {
	ok = unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil
	return x, y, ok
}

func sameDevice(a, b string) bool {
	x, y, ok := statBoth(a, b)
	return ok && x.Dev == y.Dev
}

func sameFile(a, b string) bool {
	x, y, ok := statBoth(a, b)
	return ok && x.Dev == y.Dev && x.Ino == y.Ino
}

func (c *diskCache) unlock() error {
	var errs []error
	for _, lock := range c.locks {
		errs = append(errs, lock.Close())
	}
	c.locks = nil
	return errors.Join(errs...)
}

// Close closes the cache, which may be nil.
func (c *diskCache) Close() error {
	if c == nil {
		return nil
	}
	c.stop()
	c.done.Wait()
	return errors.Join(c.Pool.Close(), c.unlock())
}

// status describes the cache and its disks.
func (c *diskCache) status() (admin.Cache, []admin.CacheDisk) {
	st := c.Stats()
	disks := slices.Clone(c.unusable)
	for _, d := range st.Disks {
		if d.Retired && d.Bytes == 0 {
			continue
		}
		disks = append(disks, admin.CacheDisk{Dir: d.Path, Bytes: d.Bytes})
		if d.Err != nil {
			disks[len(disks)-1].Error = d.Err.Error()
		}
	}
	return admin.Cache{Bytes: st.Bytes, Limit: st.Limit, Hits: st.Hits, Misses: st.Misses, Corrupt: st.Corrupt, Evictions: st.Evicted}, disks
}

// describeCaches adds the node's caches to its status.
func (p *Process) describeCaches(s *admin.Status) {
	s.Cache, s.CacheDisks = p.spoke.cache.status()
	if p.hub != nil && p.hub.cache != nil {
		c, disks := p.hub.cache.status()
		s.HubCache, s.CacheDisks = &c, append(s.CacheDisks, disks...)
	}
}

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
		h.cache, err = openDiskCache(s, home, h.slog)
	}
	return err
}

// cacheOf returns the hub node's cache for a namespace, or nil if it has none.
func (h *Hub) cacheOf(namespace string) pack.BlobCache {
	if h.cache == nil {
		return nil
	}
	if store := h.cache.stores[namespace]; store != nil {
		return store // an earlier attempt to serve the namespace failed
	}
	store, err := h.cache.Open(namespace, cache.Deps{Slog: h.slog})
	if err != nil {
		return nil // the hub is closing
	}
	h.cache.stores[namespace] = store
	return store
}
