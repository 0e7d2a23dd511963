// Package diskcache opens a node's cache pool on its configured directories, which it locks and monitors.
package diskcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage/disk"
)

// cacheCheck is how often the free space of the cache's disks is measured while nothing is written.
const cacheCheck = 5 * time.Second

// Cache is a node's cache pool, with the locks on its directories.
type Cache struct {
	*cache.Pool
	host host.Host
	home disk.Dir
	view func(disk.Dir) disk.Dir
	dirs []*directory
	mu   sync.Mutex // see directory
	stop context.CancelFunc
	done sync.WaitGroup
}

// Open opens a cache in the configured directories, or else in home, which lies in the node's
// data directory. If directories are configured, what home still holds moves to them.
func Open(s config.Cache, home disk.Dir, h host.Host) (*Cache, error) {
	return OpenThrough(s, 0, home, h, func(dir disk.Dir) disk.Dir { return dir })
}

// OpenThrough is Open with each directory seen through view, which may encrypt it, and with cache.Config.Memory.
func OpenThrough(s config.Cache, memory int64, home disk.Dir, h host.Host, view func(disk.Dir) disk.Dir) (*Cache, error) {
	c := &Cache{host: h, home: home, view: view}
	log := h.Log
	disks := []cache.Disk{{Dir: view(home), Retired: len(s.Dirs) > 0}}
	if len(s.Dirs) == 0 {
		c.dirs = []*directory{{}}
	}
	for _, path := range s.Dirs {
		d := &directory{path: path, index: len(disks)}
		c.dirs = append(c.dirs, d)
		opened, err := c.open(d)
		switch {
		case errors.Is(err, errCacheDirTaken):
			return nil, errors.Join(err, c.unlock())
		case err != nil:
			log.Error("cannot use a cache directory; continuing without it", "dir", path, "err", err)
			d.unusable = err
		default:
			disks = append(disks, opened)
		}
	}
	var err error
	limits := cache.Config{
		Capacity: s.Size.Bytes, MinFree: s.MinFree.Bytes, MinFreePercent: s.MinFreePercent, Splice: s.Splice, Memory: memory,
		IndexMemory: budget.Index(h.MemoryLimit),
	}
	if c.Pool, err = cache.OpenPool(limits, disks, log); err != nil {
		return nil, errors.Join(err, c.unlock())
	}
	if limit := c.Stats().Limit; limit < s.Size.Bytes {
		log.Warn("the disks have less room than the configured cache size", "configured", s.Size.Bytes, "limit", limit)
	}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	c.done.Go(func() { repeat(ctx, cacheCheck, c.Check) })
	c.done.Go(func() { repeat(ctx, retryEvery, c.retryFailed) }) // apart, because a failed disk may hang
	return c, nil
}

func repeat(ctx context.Context, every time.Duration, do func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			do()
		case <-ctx.Done():
			return
		}
	}
}

var errCacheDirTaken = errors.New("already in use by this or another spokefs node")

// lockDir opens a cache directory for this cache alone.
func lockDir(h host.Host, path string, home disk.Dir) (disk.Dir, io.Closer, error) {
	dir, err := h.OpenDir(path)
	if err != nil {
		return nil, nil, err
	}
	var lock io.Closer
	if !sameFile(dir.Path(), home.Path()) {
		lock, err = dir.Lock("LOCK")
	}
	if errors.Is(err, disk.ErrLocked) || err == nil && lock == nil {
		return nil, nil, fmt.Errorf("cache_dirs: %s is %w", path, errCacheDirTaken)
	}
	return dir, lock, err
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

func (c *Cache) unlock() error {
	var errs []error
	for _, d := range c.dirs {
		errs = append(errs, d.unlock())
	}
	return errors.Join(errs...)
}

// unusable returns the directories that could not be opened.
func (c *Cache) unusable() (all []admin.CacheDisk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.dirs {
		if d.unusable != nil {
			all = append(all, admin.CacheDisk{Dir: d.path, Error: d.unusable.Error()})
		}
	}
	return all
}

// Purge is Pool.Purge. It also fails while a configured directory cannot be used, since that may have chunks.
func (c *Cache) Purge(namespace string) error {
	errs := []error{c.Pool.Purge(namespace)}
	for _, d := range c.unusable() {
		errs = append(errs, fmt.Errorf("the cache directory %s cannot be used: %s", d.Dir, d.Error))
	}
	return errors.Join(errs...)
}

// Close closes the cache, which may be nil.
func (c *Cache) Close() error {
	if c == nil {
		return nil
	}
	c.stop()
	c.done.Wait()
	return errors.Join(c.Pool.Close(), c.unlock())
}

// Status describes the cache and its disks.
func (c *Cache) Status() (admin.Cache, []admin.CacheDisk) {
	st := c.Stats()
	disks := c.unusable()
	for _, d := range st.Disks {
		if d.Retired && d.Bytes == 0 {
			continue
		}
		disks = append(disks, admin.CacheDisk{Dir: d.Path, Bytes: d.Bytes})
		if d.Err != nil {
			disks[len(disks)-1].Error = d.Err.Error()
		}
	}
	return admin.Cache{Bytes: st.Bytes, Limit: st.Limit, Hits: st.Hits,
		Misses: st.Misses, Corrupt: st.Corrupt, Evictions: st.Evicted}, disks
}
