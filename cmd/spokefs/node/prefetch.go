package node

import (
	"github.com/spokefs/spokefs/storage/disk"
)

// prefetchState keeps what the prefetch cache has learned in a namespace's directory.
type prefetchState struct{ dir disk.Dir }

func (s prefetchState) Load() ([]byte, error) { return readFile(s.dir, "prefetch") }

func (s prefetchState) Save(p []byte) error { return writeFile(s.dir, "prefetch", p) }
