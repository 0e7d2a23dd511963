// Package bufpool reuses byte buffers of any size. Builds with the tag "invariants" overwrite a buffer when it is
// returned, so that tests notice any later use.
package bufpool

import (
	"math/bits"
	"sync"
)

const (
	stepBits = 2
	steps    = 1 << stepBits // classes per power of two
	smallest = 64            // bytes
	large    = 4 << 20
)

// Pool has classes of buffers whose sizes are at most a quarter apart. The zero Pool is ready for use.
type Pool [steps * bits.UintSize]sync.Pool

// classOf returns the largest class whose buffers have at most n bytes. n must be at least steps.
func classOf(n int) int {
	shift := bits.Len(uint(n)) - 1 - stepBits
	return shift*steps + n>>shift - steps
}

func sizeOf(class int) int { return (steps + class%steps) << (class / steps) }

// Get returns n bytes with any content. For a large n it prefers an idle buffer of up to twice the size to new memory.
func (p *Pool) Get(n int) *[]byte {
	class := classOf(max(n, smallest)-1) + 1
	buf, _ := p[class].Get().(*[]byte)
	for larger := 1; buf == nil && n > large && larger <= steps; larger++ {
		buf, _ = p[class+larger].Get().(*[]byte)
	}
	if buf == nil {
		buf = new(make([]byte, sizeOf(class)))
	}
	*buf = (*buf)[:n]
	return buf
}

// Put takes back a buffer from Get, or nil. Nothing may use its bytes afterwards. A buffer that is never returned is
// garbage collected.
func (p *Pool) Put(buf *[]byte) {
	if buf == nil || cap(*buf) < smallest {
		return
	}
	if poisons {
		poison(*buf)
	}
	p[classOf(cap(*buf))].Put(buf)
}

func poison(p []byte) {
	for n := copy(p, "returned"); n < len(p); {
		n += copy(p[n:], p[:min(n, 16<<10)])
	}
}
