package fuse

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// kernelCache tracks what the kernel may have cached, and makes it drop that. A node is known from before the reply that
// names it until the kernel forgets it, so an invalidation of everything misses none.
type kernelCache struct {
	*connection
	handles *handleTable
	drops   atomic.Uint64 // invalidations begun

	mu         sync.Mutex           // guards the maps, whose keys are nodes; never held while the kernel is notified
	known      map[uint64]uint64    // lookups that the kernel has not forgotten
	names      map[uint64]keptName  // of known nodes, on a read-only portal
	lastAttrs  map[uint64]fuse.Attr // of known nodes that can be in use without keeping their inode alive
	ownPages   map[uint64]bool      // known nodes whose pages were read from this process; nil unless the mount was taken over
	pageWrites map[uint64]int       // see countPageWrite
}

// entry fills the reply to a lookup, and counts the kernel's reference.
func (kc *kernelCache) entry(a *fabric.Attr, out *fuse.EntryOut) {
	out.NodeId = kc.node(a.Ino)
	out.Generation = 1
	kc.attr(a, &out.Attr)
	out.SetAttrTimeout(kc.fresh(a))
	kc.mu.Lock()
	defer kc.mu.Unlock()
	kc.known[out.NodeId]++
	if a.Type != fabric.TypeFile && a.Type != fabric.TypeSymlink {
		kc.lastAttrs[out.NodeId] = out.Attr
	}
}

// removedAttr returns the attributes of a directory, FIFO, socket or device that was removed while it is in use.
func (kc *kernelCache) removedAttr(node uint64) (a fuse.Attr, ok bool) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	a, ok = kc.lastAttrs[node]
	a.Nlink = 0
	return a, ok
}

// adopt makes invalidations reach a snapshot's node that an earlier process has looked up. The kernel keeps its name, and
// so does not look it up again.
func (kc *kernelCache) adopt(node uint64) {
	if kc.handover == nil || !kc.frozen(kc.ino(node)) {
		return
	}
	kc.mu.Lock()
	defer kc.mu.Unlock()
	kc.known[node] = max(kc.known[node], 1)
}

// forget takes back n of the kernel's references to a node.
func (kc *kernelCache) forget(node, n uint64) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.known[node] <= n {
		delete(kc.known, node)
		delete(kc.names, node)
		delete(kc.lastAttrs, node)
		delete(kc.ownPages, node)
	} else {
		kc.known[node] -= n
	}
}

// hasForeignPages reports whether the kernel may have pages of a node from an earlier process.
func (kc *kernelCache) hasForeignPages(node uint64) bool {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	return kc.ownPages != nil && !kc.ownPages[node]
}

// noteOwnPages records that the kernel has dropped those pages.
func (kc *kernelCache) noteOwnPages(node uint64) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.ownPages != nil && kc.known[node] > 0 {
		kc.ownPages[node] = true
	}
}

// invalidate returns when the kernel has dropped keys, or ctx has ended. The kernel may make us wait for requests in flight,
// so the notifications are sent from another goroutine.
func (kc *kernelCache) invalidate(ctx context.Context, keys []fabric.Key) error {
	drops := kc.drops.Add(1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer kc.awaitExpiryIfMuted()
		for _, k := range keys {
			kc.drop(k)
		}
		// If there are entry keys, they list exactly the names that have changed.
		if kc.readOnly && !slices.ContainsFunc(keys, func(k fabric.Key) bool { return k.Kind == fabric.KeyEntry }) {
			nodes := make([]uint64, len(keys))
			for i, k := range keys {
				nodes[i] = kc.node(k.Ino)
			}
			kc.dropNames(ctx, nodes, drops)
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// drop invalidates one key in the kernel. An error only means that the kernel did not have it.
func (kc *kernelCache) drop(k fabric.Key) {
	switch k.Kind {
	case fabric.KeyAttr:
		kc.dropInode(kc.node(k.Ino), -1, 0)
	case fabric.KeyPages:
		kc.dropPages(kc.node(k.Ino), k.Off, k.Len)
	case fabric.KeyEntry:
		if kc.readOnly { // other mounts cache no names
			kc.dropName(kc.node(k.Ino), k.Name)
		}
	}
}

// maxNotifications is how many inodes are invalidated at once. Each waits for the reads of its inode, which may wait
// for the hub, and must not hold up the others.
const maxNotifications = 256

// invalidateAll returns when the kernel has dropped all that it has of known or open nodes, or ctx has ended.
func (kc *kernelCache) invalidateAll(ctx context.Context) error {
	drops := kc.drops.Add(1)
	kc.mu.Lock()
	nodes := make([]uint64, 0, len(kc.known)+1)
	nodes = append(nodes, fuse.FUSE_ROOT_ID)
	for n := range kc.known {
		nodes = append(nodes, n)
	}
	for _, o := range kc.handles.allFiles() {
		if n := kc.node(o.file.Ino()); kc.known[n] == 0 { // it was looked up by an earlier process
			nodes = append(nodes, n)
		}
	}
	nodes = kc.appendInheritedLocked(nodes)
	kc.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer kc.awaitExpiryIfMuted()
		defer kc.dropNames(ctx, nodes, drops) // last, because a lookup that waits for the hub can block it
		var wg sync.WaitGroup
		defer wg.Wait()
		slots := make(chan struct{}, maxNotifications)
		for _, n := range nodes {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			wg.Go(func() {
				defer func() { <-slots }()
				kc.dropPages(n, 0, 0)
			})
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// appendInheritedLocked adds the nodes that the kernel may have from earlier processes, and can use without an open.
func (kc *kernelCache) appendInheritedLocked(nodes []uint64) []uint64 {
	if kc.ownPages == nil || !kc.noOpen.Load() {
		return nodes
	}
	for _, first := range kc.handover.table.Groups() {
		for n := first; n < first+opentable.GroupSize; n++ {
			if kc.known[n] == 0 {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

// notify sends a notification to the kernel, unless the mount is changing hands.
func (kc *kernelCache) notify(send func()) {
	if kc.handover == nil {
		send()
		return
	}
	kc.handover.notifications.pass(send)
}

func (kc *kernelCache) dropInode(node uint64, off, n int64) {
	kc.notify(func() { kc.server.InodeNotify(node, off, n) })
}

func (kc *kernelCache) dropName(parent uint64, name string) {
	kc.notify(func() { kc.server.EntryNotify(parent, name) })
}

// awaitExpiryIfMuted takes the place of the notifications that are not sent while the mount changes hands.
func (kc *kernelCache) awaitExpiryIfMuted() {
	if kc.handover != nil && kc.handover.notifications.isMuted() {
		time.Sleep(KeptExpiry)
	}
}
