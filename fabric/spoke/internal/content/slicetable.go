package content

import (
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// sliceOverhead is about what a slice costs beside its blocks, in bytes.
const sliceOverhead = 512

// slice is some blocks of a chunk.
type slice struct {
	mask    slicing.Mask
	arrived chan struct{} // closed when its fetch has ended
	blocks  []byte        // one after another; nil if that has failed
}

func (s *slice) pending() bool {
	select {
	case <-s.arrived:
		return false
	default:
		return true
	}
}

func (s *slice) failed() bool { return !s.pending() && s.blocks == nil }

// sliceTable has the slices that were fetched last. They are read in about that order, and only once.
type sliceTable struct {
	inUse atomic.Bool // spares most reads the lock

	mu         sync.Mutex               // guards the fields below
	young, old map[storage.Ref][]*slice // two generations; young replaces old when it has taken half of the limit
	youngBytes int64
}

// add returns a new slice for those of some blocks that the table lacks or will drop soon, or nil if there are none.
// The table takes about limit bytes at most.
func (t *sliceTable) add(ref storage.Ref, blocks slicing.Mask, limit int64) *slice {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.young == nil || t.youngBytes > limit/2 {
		t.old = t.young
		t.young = map[storage.Ref][]*slice{}
		t.youngBytes = 0
		t.inUse.Store(true)
	}
	_, blocks = appendCovering(nil, t.young[ref], blocks)
	if blocks == 0 {
		return nil
	}
	s := &slice{mask: blocks, arrived: make(chan struct{})}
	t.young[ref] = append(t.young[ref], s)
	t.youngBytes += int64(blocks.Blocks()*slicing.BlockSize(ref)) + sliceOverhead
	return s
}

// find returns slices that have all of some blocks, or nil.
func (t *sliceTable) find(ref storage.Ref, blocks slicing.Mask) []*slice {
	t.mu.Lock()
	defer t.mu.Unlock()
	found, blocks := appendCovering(nil, t.old[ref], blocks)
	found, blocks = appendCovering(found, t.young[ref], blocks)
	if blocks != 0 {
		return nil
	}
	return found
}

// appendCovering appends the slices that have any of some blocks, and returns the blocks that none has.
func appendCovering(dst, all []*slice, blocks slicing.Mask) ([]*slice, slicing.Mask) {
	for _, s := range all {
		if s.mask&blocks != 0 && !s.failed() {
			dst = append(dst, s)
			blocks &^= s.mask
		}
	}
	return dst, blocks
}

func (t *sliceTable) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.young, t.old = nil, nil
	t.inUse.Store(false)
}
