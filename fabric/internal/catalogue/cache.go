package catalogue

import (
	"sync"

	"github.com/spokefs/spokefs/internal/recent"
)

// Cache keeps recently used pages of any catalogues in memory. It is safe for concurrent use.
type Cache struct {
	mu    sync.Mutex
	pages recent.Map[pageID, page]
}

type pageID struct {
	reader *Reader
	off    int64
	len    int64
}

// NewCache returns a Cache for limit bytes of pages.
func NewCache(limit int) *Cache {
	return &Cache{pages: recent.Map[pageID, page]{Limit: limit / 2, Size: func(p page) int { return len(p) }}}
}

// get returns a page, or nil.
func (c *Cache) get(id pageID) page {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pages.Use(id)
}

func (c *Cache) put(id pageID, p page) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages.Put(id, p)
}
