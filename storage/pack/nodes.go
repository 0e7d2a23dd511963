package pack

import (
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// maxNodes is how many nodes each half of the cache of nodes keeps: 26 MiB at the most.
const maxNodes = 2048

// nodes keeps verified nodes: each range of a file needs those above it again.
type nodes struct {
	mu       sync.Mutex // guards all; blobs do not change
	now, old map[storage.Ref]storage.Blob
}

func (c *nodes) get(r storage.Ref) (storage.Blob, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b, ok := c.now[r]; ok {
		return b, true
	}
	b, ok := c.old[r]
	if ok {
		c.addLocked(b)
	}
	return b, ok
}

func (c *nodes) add(b storage.Blob) {
	b.Data = slices.Clone(b.Data)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(b)
}

func (c *nodes) addLocked(b storage.Blob) {
	if c.now == nil || len(c.now) >= maxNodes {
		c.now, c.old = make(map[storage.Ref]storage.Blob), c.now
	}
	c.now[b.Ref] = b
}
