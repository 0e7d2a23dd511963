package spoke

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file lets a reader follow a file that grows at another node, without holding up the writer. See "Following a log" in
// docs/internals/coherence.md.

// followWindow is how far before the end of a growing file a read still leaves the writer alone. Each such read takes two round
// trips, so a reader that is further behind takes the right.
const followWindow = 256 << 10

// tail is what a follower knows about the end of its file.
type tail struct {
	since uint64 // the file's change attribute when the node last had a right
	size  int64
	grows bool // the last read found the file larger, or there has been none since the right was lost
}

// covers reports whether a read at off is a follower's. One that reads a file again which has not grown is better served by a right.
func (t tail) covers(off int64) bool { return off >= t.size || t.grows && off > t.size-followWindow }

// follower is the state of a handle that was opened while a program at another node was writing the file.
type follower struct {
	mu   sync.Mutex
	tail tail
}

// current returns the tail, given the file as the node last had it under a right.
func (f *follower) current(size int64, iver uint64) tail {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tail.since != iver {
		f.tail = tail{since: iver, size: size, grows: true}
	}
	return f.tail
}

// found records the size that a read has found, which began with the tail before.
func (f *follower) found(before tail, size int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tail = tail{since: before.since, size: size, grows: size > before.size}
}

// loadForRead fetches the inode for a read at off that has no right, as remote.Resolver.LoadForRead does.
func (h *handle) loadForRead(ctx context.Context, off int64) (st namespace.Inode, ok bool, err error) {
	r := h.v.resolver()
	if h.follower == nil || caller.Caches(ctx) {
		return r.LoadForRead(ctx, h.ino)
	}
	before := h.follower.current(h.open.LastKnown())
	r.LeavesWriter = before.covers(off)
	if st, ok, err = r.LoadForRead(ctx, h.ino); ok {
		h.follower.found(before, st.Size)
	}
	return st, ok, err
}
