package pack

import "slices"

// span is a range of a pack that is in memory or being read. Its bytes are not verified.
type span struct {
	key      string
	off, end int64
	ready    chan struct{} // closed when body is set
	body     []byte        // nil if the GET failed
	unused   int64         // bytes that were read ahead and that nobody has asked for since
	dropped  bool

	buf   *[]byte // if not nil, body is in this pooled buffer, which is returned once the span is dropped and has no users
	users int     // reads that fill it, wait for it or point into it
}

// release ends one use.
func (s *span) release() {
	s.users--
	s.recycle()
}

func (s *span) recycle() {
	if s.dropped && s.users == 0 {
		buffers.Put(s.buf)
		s.buf, s.body = nil, nil
	}
}

// cost is what a span counts towards the limit. The minimum bounds the number of spans too.
func (s *span) cost() int64 { return max(s.end-s.off, 4<<10) }

// spans is a bounded cache of ranges of packs; the oldest goes first. Store.readMu guards it.
type spans struct {
	limit     int64
	allowance allowance

	byPack  map[string][]*span // sorted by offset; they do not overlap
	order   []*span            // oldest first, including dropped ones
	bytes   int64
	pending int64 // bytes of GETs in flight
}

func newSpans(limit int64, a allowance) spans {
	return spans{limit: limit, allowance: a, byPack: map[string][]*span{}}
}

// around returns the span that contains an offset, or else the free range around it. size is the size of
// the pack.
func (c *spans) around(key string, off, size int64) (in *span, from, to int64) {
	for _, s := range c.byPack[key] {
		switch {
		case s.end <= off:
			from = s.end
		case s.off <= off:
			return s, 0, 0
		default:
			return nil, from, s.off
		}
	}
	return nil, from, size
}

func (c *spans) add(s *span) {
	list := c.byPack[s.key]
	i := 0
	for i < len(list) && list[i].off < s.off {
		i++
	}
	c.byPack[s.key], c.order = slices.Insert(list, i, s), append(c.order, s)
	for c.bytes += s.cost(); c.bytes > c.limit; c.order = c.order[1:] {
		c.drop(c.order[0])
		c.bytes -= c.order[0].cost()
		c.order[0] = nil
	}
}

func (c *spans) drop(s *span) {
	if s.dropped {
		return
	}
	s.dropped = true
	s.recycle()
	if list := slices.DeleteFunc(c.byPack[s.key], func(o *span) bool { return o == s }); len(list) > 0 {
		c.byPack[s.key] = list
	} else {
		delete(c.byPack, s.key)
	}
}

func (c *spans) dropPack(key string) {
	for _, s := range c.byPack[key] {
		s.dropped = true
		s.recycle()
	}
	delete(c.byPack, key)
}
