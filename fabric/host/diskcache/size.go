package diskcache

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage/disk"
)

// MaxDerivedSize bounds a cache whose size follows from its disks. The index of such a cache takes about 1.2 GB of memory.
const MaxDerivedSize = 4 << 40

// SpokeSize returns the size of a spoke's cache: the setting `cache`, as `cache_percent` raises it.
func SpokeSize(cfg config.Spoke, openDir func(path string) (disk.Dir, error)) config.Size {
	if cfg.CachePercent == 0 {
		return cfg.Cache
	}
	paths := cfg.CacheDirs
	if len(paths) == 0 {
		paths = []string{cfg.Data}
	}
	share := sizeOfDisks(paths, openDir) * float64(cfg.CachePercent) / 100
	return config.Size{Bytes: max(cfg.Cache.Bytes, int64(min(share, MaxDerivedSize)))}
}

// sizeOfDisks returns the bytes of the file systems that hold some directories. It skips a directory that fails,
// which Open reports.
func sizeOfDisks(paths []string, openDir func(path string) (disk.Dir, error)) (sum float64) {
	var counted []disk.Dir
	for _, path := range paths {
		dir, err := openDir(path)
		if err != nil || slices.ContainsFunc(counted, func(other disk.Dir) bool { return sameDevice(dir.Path(), other.Path()) }) {
			continue
		}
		if total, _, err := dir.Usage(); err == nil {
			sum += float64(total)
			counted = append(counted, dir)
		}
	}
	return sum
}
