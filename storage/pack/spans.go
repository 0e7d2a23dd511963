package pack

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// span is a range of a pack that is in memory or being read. Its bytes are not verified.
type span struct {
	key      string
	off, end int64
	body     []byte        // the bytes that have arrived
	changed  chan struct{} // closed when more have arrived or the GET has ended; nil after that end
	unused   int64         // bytes that were read ahead and that nobody has asked for since
	dropped  bool
	expiry   *time.Timer // not nil while the span is held for its reader

	buf   *[]byte // if not nil, body is in this pooled buffer, which is returned once the span is dropped and has no users
	users int     // reads that fill it, wait for it or point into it
}

// arriving reports whether the span's GET has yet to end.
func (s *span) arriving() bool { return s.changed != nil }

// release ends one use.
func (s *span) release() {
	s.users--
	s.recycle()
}

func (s *span) recycle() {
	if s.dropped && s.users == 0 {
		bufpool.Put(s.buf)
		s.buf, s.body = nil, nil
	}
}

// cost is what a span counts towards the limit. The minimum bounds the number of spans too.
func (s *span) cost() int64 { return max(s.end-s.off, 4<<10) }

// awaited reports whether a reader has yet to come for part of the span. Nobody asks for the index at the end of a pack.
func (s *span) awaited() bool { return s.unused > (s.end-s.off)/64 }

// holdTime is after how long without a read a span's reader is assumed to have left.
const holdTime = 10 * time.Second

// spans is a bounded cache of ranges of packs; the oldest goes first. Awaited spans are held outside that order, within a
// limit of their own, so that streams do not evict each other's read-ahead. shared.readMu guards it.
type spans struct {
	limit     int64
	holdLimit int64
	allowance allowance

	byPack  map[string][]*span // sorted by offset; they do not overlap
	order   []*span            // oldest first, including dropped ones
	bytes   int64              // of the spans in order
	held    int64              // bytes of the other spans
	pending int64              // bytes of GETs in flight
}

func newSpans(limit, holdLimit int64, a allowance) spans {
	a.most = max(a.most, holdLimit) // all streams may enter a new pack at once
	return spans{limit: limit, holdLimit: holdLimit, allowance: a, byPack: map[string][]*span{}}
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

// room returns the most bytes that a new GET may read into a span.
func (c *spans) room() int64 { return max(c.limit-c.pending, c.holdLimit-max(c.held, c.pending)) }

func (c *spans) add(s *span) {
	c.insert(s)
	c.enqueue(s)
}

// addAhead adds a span that is being read ahead, and holds it if there is room. expire must lock and call unhold.
func (c *spans) addAhead(s *span, expire func()) {
	if !s.awaited() || c.held+s.cost() > c.holdLimit {
		c.add(s)
		return
	}
	c.insert(s)
	c.held += s.cost()
	s.expiry = time.AfterFunc(holdTime, expire)
}

// use records that a reader has come for n bytes of a span, which it must release.
func (c *spans) use(s *span, n int64) {
	s.users++
	n = min(n, s.unused)
	s.unused -= n
	c.allowance.refund(n)
	if !s.awaited() && !s.arriving() { // its last few bytes may be asked for while it arrives
		c.unhold(s)
	} else if s.expiry != nil {
		s.expiry.Reset(holdTime)
	}
}

// unhold lets a span be evicted in its turn.
func (c *spans) unhold(s *span) {
	if s.expiry == nil {
		return
	}
	s.expiry.Stop()
	s.expiry = nil
	c.held -= s.cost()
	if !s.dropped {
		c.enqueue(s)
	}
}

func (c *spans) insert(s *span) {
	list := c.byPack[s.key]
	i := 0
	for i < len(list) && list[i].off < s.off {
		i++
	}
	c.byPack[s.key] = slices.Insert(list, i, s)
}

// enqueue makes a span the newest, and evicts the oldest ones beyond the limit.
func (c *spans) enqueue(s *span) {
	c.order = append(c.order, s)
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
	c.unhold(s)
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
		c.unhold(s)
		s.recycle()
	}
	delete(c.byPack, key)
}
