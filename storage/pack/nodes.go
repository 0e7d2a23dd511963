package pack

import (
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// maxNodes is the capacity of each generation of the node cache, which is at most 26 MiB.
const maxNodes = 2048

// nodes caches verified manifest nodes, because each range of a file needs their ancestors again.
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
