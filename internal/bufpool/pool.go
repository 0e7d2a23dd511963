// Package bufpool reuses byte buffers of any size, for all layers of a process. Builds with the tag "invariants" overwrite a
// buffer when it is returned, so that tests notice any later use.
//
// Small buffers are in sync.Pools. Large ones are on stacks, so that the next user gets the one that is still in a CPU's cache.
// A sync.Pool would also lose them at every other garbage collection, and new memory costs more than a copy into it.
package bufpool

import (
	"math/bits"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	stepBits = 2
	steps    = 1 << stepBits // classes per power of two
	smallest = 64            // bytes
	// stacked is the size from which buffers are on stacks.
	stacked = 32 << 10
	// large is the size from which an idle buffer of up to twice the size is better than new memory.
	large = 1 << 20

	defaultIdle = 256 << 20
	// idleTime is how long a stack keeps a buffer that nobody needs, at least.
	idleTime = 10 * time.Second
)

// Pool has classes of buffers whose sizes are at most a quarter apart.
type Pool struct {
	classes       [steps * bits.UintSize]class
	idle, maxIdle atomic.Int64 // bytes on the stacks
}

type class struct {
	small sync.Pool

	mu     sync.Mutex // guards the fields below
	stack  []*[]byte
	unused int // how many buffers at the bottom of the stack have not been needed since the last trim
}

// Shared is the pool of this process. One layer can so keep and return a buffer that another has received.
var Shared Pool

func init() {
	LimitIdle(defaultIdle)
	trimAfterCollections(time.Now())
}

// Get takes a buffer from Shared.
func Get(n int) *[]byte { return Shared.Get(n) }

// Put returns a buffer to Shared.
func Put(buf *[]byte) { Shared.Put(buf) }

// PutAll returns several buffers to Shared.
func PutAll(bufs []*[]byte) {
	for _, buf := range bufs {
		Shared.Put(buf)
	}
}

// LimitIdle limits the bytes that Shared keeps for later use.
func LimitIdle(bytes int64) { Shared.maxIdle.Store(bytes) }

// classOf returns the largest class whose buffers have at most n bytes. n must be at least steps.
func classOf(n int) int {
	shift := bits.Len(uint(n)) - 1 - stepBits
	return shift*steps + n>>shift - steps
}

func sizeOf(class int) int { return (steps + class%steps) << (class / steps) }

// Get returns n bytes with any content.
func (p *Pool) Get(n int) *[]byte {
	class := classOf(max(n, smallest)-1) + 1
	buf := p.take(class)
	for larger := 1; buf == nil && n > large && larger <= steps; larger++ {
		buf = p.take(class + larger)
	}
	if buf == nil {
		buf = new(make([]byte, sizeOf(class)))
	}
	*buf = (*buf)[:n]
	return buf
}

func (p *Pool) take(class int) *[]byte {
	c := &p.classes[class]
	if sizeOf(class) < stacked {
		buf, _ := c.small.Get().(*[]byte)
		return buf
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	top := len(c.stack) - 1
	if top < 0 {
		return nil
	}
	buf := c.stack[top]
	c.stack[top] = nil
	c.stack, c.unused = c.stack[:top], min(c.unused, top)
	p.idle.Add(-int64(cap(*buf)))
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
	c, size := &p.classes[classOf(cap(*buf))], int64(cap(*buf))
	if size < stacked {
		c.small.Put(buf)
		return
	}
	if p.idle.Add(size) > p.maxIdle.Load() {
		p.idle.Add(-size)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stack = append(c.stack, buf)
}

// trim drops the buffers that have not been needed since the last call.
func (p *Pool) trim() {
	for i := range p.classes {
		c := &p.classes[i]
		c.mu.Lock()
		for _, buf := range c.stack[:c.unused] {
			p.idle.Add(-int64(cap(*buf)))
		}
		c.stack = slices.Delete(c.stack, 0, c.unused)
		c.unused = len(c.stack)
		c.mu.Unlock()
	}
}

// trimAfterCollections needs no goroutine and no timer. Even an idle process collects its garbage every two minutes.
func trimAfterCollections(last time.Time) {
	runtime.AddCleanup(new(*byte), func(last time.Time) {
		if now := time.Now(); now.Sub(last) >= idleTime {
			Shared.trim()
			last = now
		}
		trimAfterCollections(last)
	}, last)
}

func poison(p []byte) {
	for n := copy(p, "returned"); n < len(p); {
		n += copy(p[n:], p[:min(n, 16<<10)])
	}
}
