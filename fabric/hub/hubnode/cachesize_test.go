package hubnode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/storage/disk"
)

// emptyDisk is a directory on a file system of some size that is all free.
type emptyDisk struct {
	realDir
	size int64
}

type realDir = disk.Dir // the name Dir is taken by a method

func (d emptyDisk) Usage() (total, free int64, err error) { return d.size, d.size, nil }

func (d emptyDisk) Dir(name string) (disk.Dir, error) {
	dir, err := d.realDir.Dir(name)
	return emptyDisk{dir, d.size}, err
}

func TestASpokeCachesAShareOfItsDisks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dirs       []string
		disk, want int64
	}{
		"the data directory":          {nil, 1 << 40, 256 << 30},
		"two directories on one disk": {[]string{t.TempDir(), t.TempDir()}, 1 << 40, 256 << 30},
		"a broken directory":          {[]string{"/dev/null/cache", t.TempDir()}, 1 << 40, 256 << 30},
		"a small disk":                {nil, 30 << 30, 10 << 30},
		"a huge disk":                 {nil, 100 << 40, 4 << 40},
	} {
		h := thisMachine
		h.OpenDir = func(path string) (disk.Dir, error) {
			dir, err := thisMachine.OpenDir(path)
			return emptyDisk{dir, c.disk}, err
		}
		h.Claim = func(path string) (host.DataDir, error) {
			data, err := thisMachine.Claim(path)
			data.Dir = emptyDisk{data.Dir, c.disk}
			return data, err
		}
		cfg := config.Spoke{Data: t.TempDir(), CacheDirs: c.dirs, CachePercent: 25}
		node, err := spokenode.Open(*cfg.WithDefaults(), nil, spokenode.Deps{Host: h})
		must(t, err)
		if cache, _ := cacheStatus(node); cache.Limit != c.want {
			t.Errorf("%s: the cache has %d bytes, want %d", name, cache.Limit, c.want)
		}
		must(t, node.Close(t.Context()))
	}
}
