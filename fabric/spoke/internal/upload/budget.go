package upload

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/budget"
)

// byteBudget decides how many bytes may be cut and not yet stored. The window is what keeps the link busy, and the memory is what the
// node can afford.
type byteBudget struct {
	batch     int   // bytes in a full batch
	maxWindow int64 // bytes
	link      Link
	memory    *budget.Share
	crowded   func() // is called before an upload waits for memory

	inFlight     atomic.Int64 // stored bytes of the streams' full batches
	reserveInUse atomic.Bool  // see reserveBlocks
}

// leastFarWindow is what may be in flight to a far hub before the link has been measured, in bytes.
const leastFarWindow = 256 << 20

// window returns the stored bytes in flight from which on each stream waits for its own batches.
func (b *byteBudget) window() int64 {
	network := b.link.network()
	if network == nil { // a hub's own spoke hands its batches straight to the pack writers
		return b.maxWindow
	}
	window := network.UploadWindow(b.batch)
	if b.link.isFar() { // near the hub, more would only take memory
		window = max(window, leastFarWindow)
	}
	return min(window, b.maxWindow)
}

// isFull reports whether a stream that holds so many batches should wait for one of them. A batch that is stored keeps its buffers
// until it is the stream's oldest.
func (b *byteBudget) isFull(batches int) bool {
	if max(int64(batches)*int64(b.batch), b.inFlight.Load()) >= b.window() {
		return true
	}
	network := b.link.network()
	return network != nil && network.HasBacklog()
}

// room is the memory that one stream may use. It comes from the budget, a batch at a time. A stream waits for more only when it
// holds none, so streams take turns and cannot wait for each other.
type room struct {
	of      *byteBudget
	shared  int64 // bytes of the budget's memory
	reserve int64 // bytes; not 0 while it has the budget's reserve
}

// reserveBlocks is the size of a budget's reserve. One upload at a time can use it when the memory is used up, so that a
// namespace whose hub is away does not stop the others.
const reserveBlocks = 2

func (r *room) size() int64 { return r.shared + r.reserve }

// tryGrow adds n bytes if they are free and no other upload waits.
func (r *room) tryGrow(n int64) bool {
	taken := r.of.memory.TryTake(n + r.reserve)
	if !taken {
		return false
	}
	r.shared += n + r.reserve
	r.leaveReserve()
	return true
}

// await gives up all room, and waits for n bytes or the reserve. An upload that fits into the reserve tries that first.
func (r *room) await(ctx context.Context, n, reserve int64) error {
	r.leave()
	n = r.of.memory.Fit(n)
	for waited := false; ctx.Err() == nil; waited = true {
		if waited || n <= reserve {
			hasReserve := r.of.reserveInUse.CompareAndSwap(false, true)
			if hasReserve {
				r.reserve = reserve
				return nil
			}
		}
		r.of.crowded()
		taken := r.of.memory.TakeSoon(ctx, n)
		if taken {
			r.shared = n
			return nil
		}
	}
	return context.Cause(ctx)
}

// shrink gives back up to n bytes.
func (r *room) shrink(n int64) {
	n = min(max(n, 0), r.shared)
	r.shared -= n
	r.of.memory.Give(n)
}

func (r *room) leaveReserve() {
	if r.reserve > 0 {
		r.reserve = 0
		r.of.reserveInUse.Store(false)
	}
}

func (r *room) leave() {
	r.shrink(r.shared)
	r.leaveReserve()
}
