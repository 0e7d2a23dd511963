package catalogue

import "sync"

// Cache keeps recently used pages of any catalogues in memory. It is safe for concurrent use.
type Cache struct {
	limit int

	mu sync.Mutex // guards the fields below
	// Each generation has at most half of the limit. When young is full, it replaces old.
	young, old map[pageID]page
	youngBytes int
}

type pageID struct {
	reader *Reader
	off    int64
	len    int64
}

// NewCache returns a Cache for limit bytes of pages.
func NewCache(limit int) *Cache { return &Cache{limit: limit, young: map[pageID]page{}} }

// get returns a page, or nil.
func (c *Cache) get(id pageID) page {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.young[id]
	if p == nil {
		if p = c.old[id]; p != nil {
			c.putLocked(id, p)
		}
	}
	return p
}

func (c *Cache) put(id pageID, p page) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(id, p)
}

func (c *Cache) putLocked(id pageID, p page) {
	if c.youngBytes+len(p) > c.limit/2 {
		c.old, c.young, c.youngBytes = c.young, map[pageID]page{}, 0
	}
	c.young[id] = p
	c.youngBytes += len(p)
}
