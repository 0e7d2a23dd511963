package nfs

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// smallBlock is the size up to which blocks do not count against the budget. Calls without data need no more.
const smallBlock = 8 << 10

// middleBlock is the capacity of middle blocks, bytes: a READ of 128 KiB, or a WRITE with its header.
const middleBlock = 136 << 10

// memory hands out pooled blocks of three capacities. All but the small ones hold a share of one budget
// while they are in use, so that clients wait rather than fill the process's memory.
type memory struct {
	largest int
	budget  *semaphore.Weighted
	waiting atomic.Int32 // calls that wait for budget
	pools   [3]sync.Pool
}

func newMemory(largest int, budget int64) *memory {
	return &memory{largest: largest, budget: semaphore.NewWeighted(budget)}
}

// block is pooled memory. Its holder must call free exactly once.
type block struct {
	p     []byte
	share int64 // of the budget
}

func (m *memory) kind(n int) (kind, size int) {
	switch {
	case n <= smallBlock:
		return 0, smallBlock
	case n <= middleBlock:
		return 1, middleBlock
	}
	return 2, m.largest
}

func (m *memory) acquire(ctx context.Context, n int64) error {
	if m.budget.TryAcquire(n) {
		return nil
	}
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	return m.budget.Acquire(ctx, n)
}

// contended reports whether a call is waiting for budget.
func (m *memory) contended() bool { return m.waiting.Load() > 0 }

// uncount returns a block's share of the budget while the block stays in use. b may be nil.
func (m *memory) uncount(b *block) {
	if b != nil && b.share > 0 {
		m.budget.Release(b.share)
		b.share = 0
	}
}

// get returns a block of n bytes, at most the largest. It waits for budget.
func (m *memory) get(ctx context.Context, n int) (*block, error) {
	kind, size := m.kind(n)
	b := &block{}
	if kind > 0 {
		if err := m.acquire(ctx, int64(size)); err != nil {
			return nil, err
		}
		b.share = int64(size)
	}
	if p, ok := m.pools[kind].Get().(*[]byte); ok {
		b.p = (*p)[:n]
	} else {
		b.p = make([]byte, n, size)
	}
	return b, nil
}

// adopt takes over memory that has grown elsewhere, waiting for its share.
func (m *memory) adopt(ctx context.Context, p []byte) (*block, error) {
	b := &block{p: p}
	if cap(p) > smallBlock {
		share := int64(min(cap(p), 2*m.largest))
		if err := m.acquire(ctx, share); err != nil {
			return nil, err
		}
		b.share = share
	}
	return b, nil
}

// free returns a block to its pool. b may be nil.
func (m *memory) free(b *block) {
	if b == nil {
		return
	}
	m.uncount(b)
	p := b.p[:0]
	switch c := cap(p); {
	case c >= m.largest && c <= 2*m.largest:
		m.pools[2].Put(&p)
	case c >= middleBlock && c < m.largest:
		m.pools[1].Put(&p)
	case c >= smallBlock && c < middleBlock:
		m.pools[0].Put(&p)
	}
}

// spare returns a pooled buffer for a record of about n bytes, or nil. Its capacity may be less, and it does not count
// against the budget until it is adopted.
func (m *memory) spare(n int) []byte {
	kind, _ := m.kind(n)
	if p, ok := m.pools[kind].Get().(*[]byte); ok {
		return *p
	}
	if kind == 0 {
		return make([]byte, 0, smallBlock)
	}
	return nil
}
