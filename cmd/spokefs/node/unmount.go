package node

import (
	"errors"
	"strings"
	"sync"
)

// mounted is what unmountAll needs of a mount.
type mounted struct {
	dir     string // without symbolic links
	unmount func() error
}

// unmountAll ends mounts, which are listed from the newest to the oldest. They end at the same time, because each
// waits for seconds if a container has a copy of it. Only a mount that overlaps a newer one waits for that one.
func unmountAll(mounts []mounted) error {
	errs := make([]error, len(mounts))
	ending := make([]sync.WaitGroup, len(mounts))
	for i, m := range mounts {
		ending[i].Go(func() {
			for j, newer := range mounts[:i] {
				if contains(m.dir, newer.dir) || contains(newer.dir, m.dir) {
					ending[j].Wait()
				}
			}
			errs[i] = m.unmount()
		})
	}
	for i := range ending {
		ending[i].Wait()
	}
	return errors.Join(errs...)
}

// contains reports whether a path is dir or lies below it.
func contains(dir, path string) bool { return strings.HasPrefix(path+"/", dir+"/") }
