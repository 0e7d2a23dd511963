package diskcache

import (
	"errors"
	"io"
	"time"

	"github.com/spokefs/spokefs/cache"
)

const (
	// retryEvery is how often a directory that is out of use is tried again.
	retryEvery = 30 * time.Second
	// maxRest bounds the rounds that a disk sits out. It may pass the test and yet fail in use, so each return doubles them.
	maxRest = 120
)

// directory is a place in which the cache should keep files. After Open, only retryFailed changes it.
type directory struct {
	path       string    // "" for the one in the data directory
	index      int       // among the pool's disks, unless unusable is set
	unusable   error     // why the pool has never had it; changed with Cache.mu held
	lock       io.Closer // may be nil
	dedicated  bool
	rest, idle int // the rounds that it must sit out after a failure, and those that it has
}

func (d *directory) unlock() error {
	lock := d.lock
	if d.lock = nil; lock == nil {
		return nil
	}
	return lock.Close()
}

// open opens and locks a directory, which may be on another disk than the last time.
func (c *Cache) open(d *directory) (cache.Disk, error) {
	if d.path == "" {
		return cache.Disk{Dir: c.view(c.home)}, nil
	}
	dir, lock, err := lockDir(c.host, d.path, c.home)
	if err != nil {
		return cache.Disk{}, err
	}
	d.lock = lock
	dedicated := !sameDevice(dir.Path(), c.home.Path())
	if d.dedicated && !dedicated {
		return cache.Disk{}, errors.New("its disk is not mounted")
	}
	d.dedicated = dedicated
	return cache.Disk{Dir: c.view(dir), Dedicated: dedicated}, nil
}

// retryFailed gives the pool the directories that work again.
func (c *Cache) retryFailed() {
	for _, d := range c.dirs {
		disks := c.Stats().Disks
		if d.unusable != nil {
			d.index = len(disks)
		} else if !disks[d.index].Failed {
			continue
		}
		d.unlock() // an open file would keep the operator from unmounting the disk
		if d.idle++; d.idle <= d.rest {
			continue
		}
		opened, err := c.open(d)
		if err == nil {
			err = c.ReplaceDisk(d.index, opened)
		}
		if err != nil {
			c.host.Log.Debug("a cache directory is still out of use", "dir", d.path, "err", errors.Join(err, d.unlock()))
			continue
		}
		c.host.Log.Info("a cache directory is in use again", "dir", opened.Dir.Path())
		d.idle = 0
		d.rest = min(2*d.rest+1, maxRest)
		c.mu.Lock()
		d.unusable = nil
		c.mu.Unlock()
	}
}
