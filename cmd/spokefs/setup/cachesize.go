package setup

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host/diskcache"
)

// The part of its disk's free space that a new node's cache gets, as a divisor. The rest is for a spoke's journal, or a
// hub's state.
const (
	spokeCacheShare = 2
	hubCacheShare   = 4
)

// cacheSetting returns the value of the key cache for a node with so much room, or "" if the default is no smaller.
func cacheSetting(room int64) string {
	const gib, byDefault = 1 << 30, 10
	if room/gib <= byDefault {
		return ""
	}
	return config.Size{Bytes: min(room, diskcache.MaxDerivedSize) / gib * gib}.String()
}

// freeSpace returns the free bytes where a directory is or would be created, or 0.
func freeSpace(dir string) int64 {
	var fs unix.Statfs_t
	for unix.Statfs(dir, &fs) == unix.ENOENT && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return int64(fs.Bavail) * int64(fs.Bsize)
}
