package fuse

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A file keeps a narrow window for as long as it is open, so a scan of it would take many small requests. The mount
// therefore reads ahead of a scan itself, and stores those pages in the kernel's cache.
//
// The kernel does not order such a store against writes and invalidations, as it does with the pages of a request. So
// whatever may change a file first ends the stores of all who have it open.

// storeTime bounds how long a request waits for bytes that it has not asked for.
const storeTime = time.Second

// narrowFile is a node that is open with a narrow window. Its readers share the kernel's pages, and so their scans.
type narrowFile struct {
	node  uint64
	users int // guarded by narrowFiles.mu

	stores gate
	mute   func() <-chan struct{} // calls stores.mute once

	mu    sync.Mutex // guards scans
	scans scans
}

// narrowFiles holds those whose pages may be stored. The zero value is empty.
type narrowFiles struct {
	mu     sync.Mutex // guards byNode
	byNode map[uint64]*narrowFile
}

func (set *narrowFiles) join(node uint64) *narrowFile {
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.byNode == nil {
		set.byNode = map[uint64]*narrowFile{}
	}
	n := set.byNode[node]
	if n == nil || n.stores.isDrained() {
		n = &narrowFile{node: node}
		n.mute = sync.OnceValue(n.stores.mute)
		set.byNode[node] = n
	}
	n.users++
	return n
}

func (set *narrowFiles) leave(n *narrowFile) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if n.users--; n.users == 0 && set.byNode[n.node] == n {
		delete(set.byNode, n.node)
	}
}

// stopStores returns when nothing that was read of a node so far can reach the kernel's cache by a store.
func (set *narrowFiles) stopStores(node uint64) {
	set.mu.Lock()
	n := set.byNode[node]
	set.mu.Unlock()
	if n != nil {
		<-n.mute()
	}
}

// watchScans prepares the stores for a file that is being opened for reading. It looks for a lease and for writers only
// once stopStores can find the file, so that it misses no change.
func (kc *kernelCache) watchScans(ctx context.Context, file fabric.File) *narrowFile {
	n := kc.narrow.join(kc.node(file.Ino()))
	if a, err := file.Stat(ctx); err != nil || a.Fresh <= 0 || kc.handles.hasWriter(file.Ino()) {
		n.mute()
	}
	return n
}

var storeBuffers = sync.Pool{New: func() any { return new([maxRequest]byte) }}

// ahead takes a request as it arrives, and returns the range to store before it is answered.
func (o *openFile) ahead(off, length int64) (from, to int64) {
	o.narrow.mu.Lock()
	defer o.narrow.mu.Unlock()
	return o.narrow.scans.next(off, length, int64(o.windowKiB)<<10)
}

// store puts a range into the kernel's cache. Its reader waits meanwhile, and so does not lock those pages with requests of
// its own. Those of other readers must not queue behind requests that wait for their pages, so only a few may store at once.
func (kc *kernelCache) store(ctx context.Context, o *openFile, from, to int64) {
	select {
	case kc.storing <- struct{}{}:
		defer func() { <-kc.storing }()
	default:
		return
	}
	n := o.narrow
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	buf := storeBuffers.Get().(*[maxRequest]byte)
	defer storeBuffers.Put(buf)
	for ; from < to && !n.stores.isMuted(); from += maxRequest {
		read, err := o.file.ReadAt(ctx, buf[:min(to-from, maxRequest)], from)
		pages := buf[:wholePages(int64(read))]
		if err != nil || len(pages) == 0 { // the reader meets the error itself, if it gets there
			return
		}
		n.stores.pass(func() {
			kc.notify(func() { kc.server.InodeNotifyStoreCache(n.node, from, pages) })
		})
	}
}
