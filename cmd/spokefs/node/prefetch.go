package node

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage/disk"
)

// prefetchMode returns the node's mode. The configuration has been validated.
func (c *SpokeConfig) prefetchMode() prefetch.Mode {
	if c.Prefetch != nil && !*c.Prefetch {
		return prefetch.Off
	}
	mode, _ := prefetch.ParseMode(c.PrefetchMode)
	return mode
}

// prefetchState keeps what the prefetch cache has learned in a namespace's directory.
type prefetchState struct{ dir disk.Dir }

func (s prefetchState) Load() ([]byte, error) { return readFile(s.dir, "prefetch") }

func (s prefetchState) Save(p []byte) error { return writeFile(s.dir, "prefetch", p) }
