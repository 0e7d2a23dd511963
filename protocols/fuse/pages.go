package fuse

import (
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/streaming"
)

// cacheFlags returns how the kernel is to cache a file that is opened with the given flags. Writers, streams and readers
// without a lease bypass the page cache. Before Linux 6.6 such a file cannot have a shared map, so there every file
// that is likely to be mapped goes through the cache. Its writes still reach us at once.
func (c *connection) cacheFlags(flags uint32, a *fabric.Attr) uint32 {
	mode := flags & syscall.O_ACCMODE
	// The kernel would cache an append at the size that it knows, which need not be where the bytes go.
	mappable := mode == syscall.O_RDONLY || mode == syscall.O_RDWR && flags&syscall.O_APPEND == 0
	streamed := c.stream && a.Size >= streaming.MinSize
	cached := mode == syscall.O_RDONLY && a.Fresh > 0 && !streamed || mappable && !c.directMaps
	switch {
	case cached && a.Fresh > 0:
		return fuse.FOPEN_KEEP_CACHE
	case cached:
		return 0
	case mode == syscall.O_RDONLY:
		return fuse.FOPEN_DIRECT_IO
	}
	return fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES
}

// countPageWrite counts a write in or out for which the kernel keeps pages of a node locked.
func (kc *kernelCache) countPageWrite(node uint64, d int) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.pageWrites[node] += d; kc.pageWrites[node] == 0 {
		delete(kc.pageWrites, node)
	}
}

func (kc *kernelCache) writesPages(node uint64) bool {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	return kc.pageWrites[node] > 0
}

// pageWriteWait is how long an invalidation waits before it looks for a write that holds it up.
const pageWriteWait = 50 * time.Millisecond

// dropPages makes the kernel drop a node's attributes and n bytes of its pages at off; n is 0 for all after off.
//
// The kernel first writes back the dirty pages of a shared map, and waits for pages that a write has locked. Such a write
// needs the write right, which the hub grants only after this invalidation: waiting for it would deadlock. So then the
// invalidation finishes in the background. Reads stay correct, because the kernel asks for the attributes before each
// one and drops its pages if they have changed.
func (kc *kernelCache) dropPages(node uint64, off, n int64) {
	if kc.readOnly {
		kc.dropInode(node, off, n)
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		kc.dropInode(node, off, n)
	}()
	for {
		select {
		case <-done:
			return
		case <-time.After(pageWriteWait):
		}
		if kc.writesPages(node) {
			kc.dropInode(node, -1, 0)
			return
		}
	}
}
