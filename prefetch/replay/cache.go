package replay

// block is the part of a file that the simulated link and cache handle as one.
type block struct {
	off  int64
	size int32

	fetching bool // it has been asked for, and has not arrived
	queued   bool // it has not been sent either
	priority priority
	waiters  []func()

	cached bool // space is taken when the fetch is issued
	list   list
	stamp  int32 // tells its entry in that list from older ones
	uses   uint8 // its recent reads, by which S3-FIFO spares it
	ghost  int64 // the cache's evicted bytes when it left the small queue
}

// list is where a cached block waits for eviction.
type list uint8

const (
	released list = iota
	small
	main
	held // not evicted
)

type entry struct{ block, stamp int32 }

type eviction uint8

const (
	s3fifo eviction = iota
	lru
	static // admits until it is full, and never evicts
	manual // the driver evicts
)

// cache tracks which blocks are resident. used is the sum of bytes, and is at most capacity.
type cache struct {
	blocks         []block
	rule           eviction
	capacity, used int64
	lists          [held][]entry   // the oldest first; an entry counts only while it has its block's stamp
	bytes          [held + 1]int64 // by list
	evicted        int64           // the bytes that have left the small queue by eviction
}

// put moves a cached block to the end of a list.
func (c *cache) put(n int32, to list) {
	b := &c.blocks[n]
	if !b.cached {
		return
	}
	c.bytes[b.list] -= int64(b.size)
	c.bytes[to] += int64(b.size)
	b.list = to
	b.stamp++
	if to != held {
		c.lists[to] = append(c.lists[to], entry{n, b.stamp})
	}
}

// touch takes a read of a block. Only a read from its start counts as another use.
func (c *cache) touch(n int32, fromStart bool) {
	switch b := &c.blocks[n]; {
	case !fromStart:
	case !b.cached:
		b.uses = 1
	case c.rule == lru:
		c.put(n, main)
	default:
		b.uses = min(b.uses+1, 4)
	}
}

// admit takes space for a block if the rule can make it; otherwise the block passes through.
func (c *cache) admit(n int32) {
	b := &c.blocks[n]
	for c.used+int64(b.size) > c.capacity {
		if c.rule >= static {
			return
		}
		if !c.evict() {
			return
		}
	}
	b.cached, b.list = true, held
	c.used += int64(b.size)
	c.bytes[held] += int64(b.size)
	evictedLately := b.ghost > 0 && c.evicted-b.ghost < c.capacity
	// While a job holds most of the cache, its misses coming back each epoch are not reuse.
	reused := evictedLately && c.bytes[held] < c.capacity/2
	switch {
	case c.rule == lru || c.rule == s3fifo && reused:
		c.put(n, main)
	case c.rule == s3fifo:
		c.put(n, small)
	}
}

func (c *cache) remove(n int32) {
	b := &c.blocks[n]
	c.used -= int64(b.size)
	c.bytes[b.list] -= int64(b.size)
	b.cached, b.uses = false, 0
	b.stamp++
}

// evict removes one block: a released one, or else by S3-FIFO, of which LRU uses the main list alone.
func (c *cache) evict() bool {
	for {
		from := main
		switch {
		case c.bytes[released] > 0:
			from = released
		case c.bytes[small] > (c.capacity-c.bytes[held])/10 || c.bytes[main] == 0:
			from = small
		}
		if len(c.lists[from]) == 0 {
			return false
		}
		e := c.lists[from][0]
		c.lists[from] = c.lists[from][1:]
		switch b := &c.blocks[e.block]; {
		case b.stamp != e.stamp:
		case from != released && b.uses > 1:
			b.uses--
			c.put(e.block, main)
		default:
			if from == small {
				c.evicted += int64(b.size)
				b.ghost = c.evicted
			}
			c.remove(e.block)
			return true
		}
	}
}
