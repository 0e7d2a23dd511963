// Package bufpool reuses byte buffers of any size.
package bufpool

import (
	"math/bits"
	"sync"
)

// Pool has a class of buffers per power of two. The zero Pool is ready for use.
type Pool [bits.UintSize]sync.Pool

// Get returns n bytes with any content.
func (p *Pool) Get(n int) *[]byte {
	class := bits.Len(uint(max(n, 1) - 1))
	buf, _ := p[class].Get().(*[]byte)
	if buf == nil {
		buf = new(make([]byte, 1<<class))
	}
	*buf = (*buf)[:n]
	return buf
}

// Put takes back a buffer from Get, or nil.
func (p *Pool) Put(buf *[]byte) {
	if buf != nil {
		p[bits.Len(uint(cap(*buf)))-1].Put(buf)
	}
}
