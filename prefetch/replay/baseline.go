package replay

import (
	"container/heap"
	"math"
	"strings"
	"time"
)

// baseline is a plain eviction rule, with or without a fixed read-ahead.
type baseline struct {
	*sim
	ahead int64 // the bytes that it fetches beyond each read
}

func newBaseline(s *sim, p Policy) *baseline {
	rule, readsAhead := strings.CutSuffix(string(p), "+8")
	s.cache.rule = map[string]eviction{"lru": lru, "s3fifo": s3fifo, "static": static}[rule]
	if readsAhead {
		return &baseline{s, 8 << 20}
	}
	return &baseline{sim: s}
}

func (d *baseline) read(_ *stream, r *row, _ bool) {
	for b := r.last + 1; b <= r.file.blockAt(r.Offset+r.Length-1+d.ahead); b++ {
		if d.cache.rule != static || d.cache.used+blockSize <= d.cache.capacity {
			d.link.fetch(b, urgent, nil)
		}
	}
}

func (*baseline) done(*stream, *row, time.Duration) {}
func (*baseline) step()                             {}

// oracle knows every read. It fetches the earliest due first and evicts only what is needed later. That is greedy,
// not optimal.
type oracle struct {
	*sim
	uses     []int32 // blocks, in the order of their use
	again    []int32 // by use: the next use of the same block
	consumed []bool  // by use: its read is complete
	next     []int32 // by block: its first use that is not consumed
	at       int32   // the first use that has not been fetched for
	farthest useHeap
}

func newOracle(s *sim) *oracle {
	o := &oracle{sim: s, next: make([]int32, len(s.tree.blocks))}
	s.cache.rule = manual
	for _, r := range s.rows {
		for b := r.first; b <= r.last; b++ {
			o.uses = append(o.uses, b)
		}
	}
	o.again, o.consumed = make([]int32, len(o.uses)), make([]bool, len(o.uses))
	for b := range o.next {
		o.next[b] = math.MaxInt32
	}
	for u := int32(len(o.uses)) - 1; u >= 0; u-- {
		o.again[u], o.next[o.uses[u]] = o.next[o.uses[u]], u
	}
	return o
}

func (*oracle) read(*stream, *row, bool) {}

func (o *oracle) done(_ *stream, r *row, _ time.Duration) {
	for b := r.first; b <= r.last; b++ {
		o.consumed[r.use+b-r.first] = true
		for o.next[b] != math.MaxInt32 && o.consumed[o.next[b]] {
			o.next[b] = o.again[o.next[b]]
		}
		heap.Push(&o.farthest, entry{b, o.next[b]})
	}
}

func (o *oracle) step() {
	for window := int64(2*o.link.rate*o.setting.RTT.Seconds()) + 2*wholeFile; int(o.at) < len(o.uses) && o.link.inFlight < window; o.at++ {
		n := o.uses[o.at]
		b := &o.tree.blocks[n]
		if o.consumed[o.at] || b.cached || b.fetching {
			continue
		}
		for o.cache.used+int64(b.size) > o.cache.capacity {
			if len(o.farthest) == 0 || o.farthest[0].stamp <= o.at {
				return
			}
			if e := heap.Pop(&o.farthest).(entry); o.tree.blocks[e.block].cached && o.next[e.block] == e.stamp {
				o.cache.remove(e.block)
			}
		}
		o.link.fetch(n, background, nil)
	}
}

// useHeap orders blocks by their next use, which is in stamp; the latest is first.
type useHeap []entry

func (h useHeap) Len() int           { return len(h) }
func (h useHeap) Less(i, j int) bool { return h[i].stamp > h[j].stamp }
func (h useHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *useHeap) Push(e any)        { *h = append(*h, e.(entry)) }

func (h *useHeap) Pop() any {
	e := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return e
}
