package fuse

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// On a read-only portal the kernel caches a name under the read right on the inode that it names, which a removal or
// rename recalls. So the name must be dropped whenever the inode is invalidated.

// A directory's name is never invalidated, because that would detach mounts below it and make getcwd fail there,
// although nothing may have changed. It is cached for only dirNameTime, and an invalidation waits that long in full,
// since the kernel counts from when the caller woke up. dirNameSlack allows for the kernel's coarse clock.
const (
	dirNameTime  = 50 * time.Millisecond
	dirNameSlack = 20 * time.Millisecond
)

// keptName is the one name of a node that the kernel may have cached.
type keptName struct {
	parent uint64
	name   string
	dir    bool
	asked  uint64 // kernelCache.drops when it was given
}

// found fills the reply for a name that was looked up or listed. asked is kernelCache.drops from before the lookup. If an
// invalidation has begun since, the reply must not be cached, because the kernel ignores those of nodes it does not know yet.
func (kc *kernelCache) found(parent uint64, name string, a fabric.Attr, asked uint64, out *fuse.EntryOut) {
	kc.entry(&a, out)
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.drops.Load() != asked {
		out.SetAttrTimeout(0)
		return
	}
	if kc.frozen(a.Ino) {
		out.SetEntryTimeout(frozenNameTime)
		return
	}
	if a.Ino.Snapshot() != 0 { // its mode does not say who may use it, so each caller must look it up
		return
	}
	if old, ok := kc.names[out.NodeId]; !kc.readOnly || a.Fresh <= 0 || ok && (old.parent != parent || old.name != name) {
		return
	}
	dir := a.Type == fabric.TypeDir
	if dir {
		a.Fresh = min(a.Fresh, dirNameTime)
	}
	out.SetEntryTimeout(kc.fresh(&a))
	kc.names[out.NodeId] = keptName{parent, strings.Clone(name), dir, asked}
}

// dropNames returns when the kernel no longer uses its cached names of nodes, or ctx has ended. It may have
// to wait for requests in their directories. drops is the number of the invalidation.
func (kc *kernelCache) dropNames(ctx context.Context, nodes []uint64, drops uint64) {
	waitForExpiry := sync.OnceFunc(func() { time.Sleep(dirNameTime + dirNameSlack) })
	for _, node := range nodes {
		kc.mu.Lock()
		kept, ok := kc.names[node]
		kc.mu.Unlock()
		switch {
		case !ok || ctx.Err() != nil:
			continue
		case kept.dir:
			waitForExpiry()
		default:
			kc.dropName(kept.parent, kept.name)
		}
		kc.mu.Lock()
		if kc.names[node].asked < drops { // otherwise it was looked up again meanwhile
			delete(kc.names, node)
		}
		kc.mu.Unlock()
	}
}
