package pack

import (
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// cache keeps packs from some offset to their ends; the oldest goes first. Nothing in it is verified.
type cache struct {
	limit int

	mu      sync.Mutex // guards all below; bodies do not change
	spans   map[string]*span
	order   []*span // oldest first; also those that were replaced or dropped
	bytes   int
	flights map[string]chan struct{}
}

type span struct {
	key  string
	off  int64
	body []byte
}

// cost is what a span counts for: with a least one the limit bounds their number too.
func (s *span) cost() int { return max(cap(s.body), 4<<10) }

func (c *cache) add(key string, off int64, body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spans == nil {
		c.spans = map[string]*span{}
	}
	s := &span{key, off, body}
	c.spans[key], c.order = s, append(c.order, s)
	for c.bytes += s.cost(); c.bytes > c.limit; c.order = c.order[1:] {
		old := c.order[0]
		if c.spans[old.key] == old {
			delete(c.spans, old.key)
		}
		c.bytes -= old.cost()
		c.order[0] = nil
	}
}

// get gives the bytes of a pack from off up to end, or nil.
func (c *cache) get(key string, off, end int64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.spans[key]
	if s == nil || off < s.off || end > s.off+int64(len(s.body)) {
		return nil
	}
	return s.body[off-s.off : end-s.off]
}

func (c *cache) drop(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.spans, key)
}

// claim makes the caller the one who reads a pack into c, unless another does; release closes done.
// Nil: too many are under way.
func (c *cache) claim(key string) (done <-chan struct{}, ours bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if done := c.flights[key]; done != nil || len(c.flights) >= maxAhead {
		return done, false
	}
	if c.flights == nil {
		c.flights = map[string]chan struct{}{}
	}
	c.flights[key] = make(chan struct{})
	return c.flights[key], true
}

func (c *cache) release(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.flights[key])
	delete(c.flights, key)
}

// coming says whether a pack is claimed.
func (c *cache) coming(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flights[key] != nil
}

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
