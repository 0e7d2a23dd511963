package spoke

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file lets a reader follow a file that grows at another node, without holding up the writer. See "Following a log" in
// docs/internals/coherence.md.

const (
	// followWindow is how far before the end of a growing file any read leaves the writer alone.
	followWindow = 256 << 10
	// maxChase is after how many reads beside the writer a reader takes R, unless it has found the end meanwhile. Each of them takes
	// two round trips, so it might never catch up.
	maxChase = 32
)

// tail is what a follower knows about its file, and about its own reads.
type tail struct {
	since uint64 // the file's change attribute when the node last had a right
	size  int64
	grows bool // the last read found the file larger, or there has been none since the right was lost

	next   int64 // where the last read has ended
	chased int   // reads beside the writer since the follower last took R or found the end
}

// leavesWriter reports whether a read at off should do without a right. One that jumps about, or reads a file again which has not
// grown, is better served by a right.
func (t tail) leavesWriter(off int64) bool {
	nearEnd := off >= t.size || t.grows && off > t.size-followWindow
	continues := off > 0 && off == t.next
	return (nearEnd || continues) && t.chased < maxChase
}

// follower is the state of a handle that was opened while a program at another node was writing the file.
type follower struct {
	mu   sync.Mutex
	tail tail
}

// update changes the tail, and returns the result.
func (f *follower) update(change func(*tail)) tail {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.tail)
	return f.tail
}

// continues reports whether a read at off begins where the last one has ended.
func (f *follower) continues(off int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return off == f.tail.next
}

func (h *handle) mayFollow() bool {
	return h.mode&(fabric.OpenWrite|fabric.OpenFixed) == 0 && h.s.env.Has(feature.Followers)
}

// follows reports whether a read is a follower's. No kernel may keep what a follower reads.
func (h *handle) follows(ctx context.Context) bool { return h.follower != nil && !caller.Caches(ctx) }

// follow is a follower's read. If the follower holds R, it keeps it while it reads on, and until it finds the end.
func (h *handle) follow(ctx context.Context, p []byte, off int64) (int, error) {
	if !h.follower.continues(off) {
		h.open.EndHold()
	}
	defer h.open.BeginCall()()
	n, err := h.read(ctx, p, off)
	h.follower.update(func(t *tail) {
		t.next = off + int64(n)
		if n == 0 {
			t.chased = 0
		}
	})
	if n == 0 {
		h.open.EndHold()
	}
	return n, err
}

// loadForRead fetches the inode for a read at off that has no right, as remote.Resolver.LoadForRead does.
func (h *handle) loadForRead(ctx context.Context, off int64) (st namespace.Inode, ok bool, err error) {
	r := h.v.resolver()
	if !h.follows(ctx) {
		return r.LoadForRead(ctx, h.ino)
	}
	size, iver := h.open.LastKnown()
	before := h.follower.update(func(t *tail) {
		if t.since != iver {
			t.since, t.size, t.grows = iver, size, true
		}
	})
	r.LeavesWriter = before.leavesWriter(off)
	if !r.LeavesWriter {
		h.open.BeginHold()
	}
	if st, ok, err = r.LoadForRead(ctx, h.ino); ok {
		h.follower.update(func(t *tail) {
			t.size, t.grows = st.Size, st.Size > before.size
			if r.LeavesWriter {
				t.chased++
			} else {
				t.chased = 0
			}
		})
	}
	return st, ok, err
}
